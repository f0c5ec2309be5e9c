"""Keep /etc/hosts, the firewall, csync2 and chrony in step with the cluster's members.

pcs distributes corosync.conf, the list of members, after every change. The firewall also depends on
records: the join tokens, for a /32 or /128 link, and the members' addresses on the networks for
migration and replication.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Collection

from agent.cluster.clock import peers
from agent.cluster.names import local_node_name
from agent.cluster.network import csync2, firewall, hosts, tunnel
from agent.cluster.network.links import read_local_addresses, read_local_routes
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.corosync_conf import CorosyncConf
from agent.cluster.store.digests import read_digests
from agent.cluster.store.registry import TRANSFER_ADDRESSES, Watcher
from agent.cluster.trust.records import TrustRecords
from agent.core.errors import CommandFailed, TransientError
from agent.core.process import run
from agent.node.systemd import Systemd

log = logging.getLogger(__name__)


def refresh_peer_config(systemd: Systemd | None = None) -> None:
    """Update the configuration files for the current members.

    Raises TransientError while this node lacks its cluster addresses, OSError or SlipwayError.
    """
    if conf := corosync_conf.read_corosync_conf():
        _apply(conf, systemd or Systemd())


def reconcile_members() -> None:
    """Update the files, and load the rules again, which another program may have deleted."""
    # pcsd does not flush these files. After a power loss, a node with the old key could not rejoin.
    run(["sync", corosync_conf.PATH, csync2.SHARED_SECRET], check=False)
    systemd = Systemd()
    refresh_peer_config(systemd)
    for unit, rules in ((firewall.UNIT, firewall.PATH), (tunnel.UNIT, tunnel.REDIRECT)):
        if systemd.is_active(unit) and rules.exists():
            run(["nft", "--file", rules])


def _apply(conf: CorosyncConf, systemd: Systemd) -> None:
    own = local_node_name()
    members = {node.name: node.addresses for node in conf.nodes}
    hosts.update_hosts_file(members, own)
    csync2.configure(members, own)
    ours, addresses = members.get(own, ()), read_local_addresses()
    known = {str(x.ip) for link in addresses.values() for x in link}
    if not ours or not known.issuperset(ours):
        raise TransientError(
            f"the node does not have its addresses in the cluster: {', '.join(ours)}"
        )
    everyone = [address for node in members.values() for address in node]
    networks = firewall.find_join_networks(
        ours, addresses, everyone, read_local_routes(), _has_valid_token
    )
    links = firewall.build_links(members, own)
    if firewall.write_rules(networks, links=links, dedicated=read_transfer_addresses(members)):
        log.info("updated %s", firewall.PATH)
        systemd.restart(firewall.UNIT)
    if peers.write_sources(each[0] for name, each in members.items() if name != own):
        log.info("updated %s", peers.SOURCES)
        systemd.restart(peers.UNIT)


def read_transfer_addresses(members: Collection[str]) -> list[str]:
    """Return the members' addresses for migration and replication; none until Pacemaker runs."""
    if not TRANSFER_ADDRESSES.list_keys(read_digests(Watcher.TOKENS)):
        return []
    try:
        published = TRANSFER_ADDRESSES.read_all(Cib().texts())
    except CommandFailed:
        return []
    return sorted({address for name in members for address in published.get(name, ())})


def _has_valid_token() -> bool:
    """Whether a node may be about to join. A member without a running Pacemaker enrols no node."""
    try:
        tokens = TrustRecords(Cib().texts()).tokens()
    except CommandFailed:
        return False
    return any(token.expires > time.time() for token in tokens.values())
