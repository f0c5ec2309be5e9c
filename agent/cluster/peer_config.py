"""Keep /etc/hosts, the firewall, csync2 and chrony in step with the cluster's members.

pcs distributes corosync.conf, the list of members, after every change. slipway-members.path watches
that file. It also watches the records on which the firewall depends: the join tokens, for a /32 or
/128 link, and the members' addresses on the networks for migration and replication.
"""

from __future__ import annotations

import time
from collections.abc import Collection
from pathlib import Path

from agent.cluster.clock import peers
from agent.cluster.names import local_node_name
from agent.cluster.network import csync2, firewall, hosts
from agent.cluster.network.links import read_local_addresses, read_local_routes
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.corosync_conf import CorosyncConf
from agent.cluster.store.registry import TRANSFER_ADDRESSES
from agent.cluster.trust.records import TrustRecords
from agent.core.errors import CommandFailed, TransientError
from agent.node.systemd import Systemd

UNIT = "slipway-members.path"
LOOKS = 20
# note-records replaces this file when those records change.
TOKENS = Path("/run/slipway/records/tokens")


def refresh_peer_config(systemd: Systemd | None = None) -> None:
    """Update the configuration files for the current members.

    Repeats until the inputs are stable, because systemd misses changes while the service runs.
    Raises Retry while this node lacks its cluster addresses, OSError or SlipwayError.
    """
    seen = _read_inputs()
    for _ in range(LOOKS):
        if seen[0] is None:
            return
        _apply(seen[0], systemd or Systemd())
        before, seen = seen, _read_inputs()
        if seen == before:
            return
    raise TransientError("the cluster's members keep changing")


def _read_inputs() -> tuple[CorosyncConf | None, bytes]:
    return corosync_conf.read_corosync_conf(), TOKENS.read_bytes() if TOKENS.exists() else b""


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
        systemd.restart(firewall.UNIT)
    if peers.write_sources(each[0] for name, each in members.items() if name != own):
        systemd.restart(peers.UNIT)


def read_transfer_addresses(members: Collection[str]) -> list[str]:
    """Return the members' addresses for migration and replication; none until Pacemaker runs."""
    noted = TOKENS.read_text() if TOKENS.exists() else ""
    if f"slipway-{TRANSFER_ADDRESSES.prefix}" not in noted:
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
