"""Keep /etc/hosts, the firewall and chrony in step with the cluster's members.

pcs distributes corosync.conf, the list of members, after every change. The firewall also depends on
records: the join tokens, for a /32 or /128 link, and the members' addresses on the networks for
migration and replication.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from agent.cluster.clock import peers
from agent.cluster.kit_state import is_forming
from agent.cluster.names import local_node_name
from agent.cluster.network import firewall, hosts, tunnel
from agent.cluster.network.links import read_local_addresses, read_local_routes
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.corosync_conf import CorosyncConf
from agent.cluster.paths import SHARED_SECRET
from agent.cluster.previous_release import csync2
from agent.cluster.store.digests import get_digests_path, read_digests
from agent.cluster.store.records import RecordFamily
from agent.cluster.store.registry import FURTHER_ADDRESSES, TRANSFER_ADDRESSES, Watcher
from agent.cluster.trust.records import TrustRecords
from agent.core.errors import CommandFailed, TransientError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.node.guest_interfaces import list_own_addresses
from agent.node.systemd import Systemd

KNOWN_ADDRESSES = Path("/var/lib/slipway/member-addresses")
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
    run(["sync", corosync_conf.PATH, SHARED_SECRET], check=False)
    systemd = Systemd()
    refresh_peer_config(systemd)
    for unit, rules in ((firewall.UNIT, firewall.PATH), (tunnel.UNIT, tunnel.REDIRECT)):
        if systemd.is_active(unit) and rules.exists():
            run(["nft", "--file", rules])
    # Without Pacemaker or quorum, the next run publishes them.
    with suppress(CommandFailed, TransientError):
        _publish_further_addresses(local_node_name())


def _publish_further_addresses(own: str) -> None:
    links = (x for node in corosync_conf.require_corosync_conf().nodes for x in node.addresses)
    further = sorted(list_own_addresses().difference(links))
    if _read_published(FURTHER_ADDRESSES, [own]) in (None, further) or is_forming():
        return
    if further:
        FURTHER_ADDRESSES[own].write(Cib(), tuple(further))
    else:
        FURTHER_ADDRESSES[own].delete(Cib())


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
    dedicated = read_transfer_addresses(members)
    further = _read_further_addresses(members)
    if firewall.write_rules(networks, links=links, dedicated=dedicated, further=further):
        log.info("updated %s", firewall.PATH)
        # A restart would delete the table for a moment.
        if systemd.is_active(firewall.UNIT):
            run(["nft", "--file", firewall.PATH])
        else:
            systemd.restart(firewall.UNIT)
    if peers.write_sources(each[0] for name, each in members.items() if name != own):
        log.info("updated %s", peers.SOURCES)
        systemd.restart(peers.UNIT)


def read_transfer_addresses(members: Collection[str]) -> list[str]:
    """Return the members' addresses for migration and replication; none until Pacemaker runs."""
    return _read_published(TRANSFER_ADDRESSES, members) or []


def read_known_addresses() -> list[str]:
    """Return the members' addresses outside the cluster's links, as they were last published."""
    return KNOWN_ADDRESSES.read_text().split() if KNOWN_ADDRESSES.exists() else []


def _read_further_addresses(members: Collection[str]) -> list[str]:
    """Until Pacemaker runs, guests behind NAT stay blocked at the addresses that were known."""
    known = read_known_addresses()
    found = _read_published(FURTHER_ADDRESSES, members)
    if found is None or found == known:
        return known
    write_atomically(KNOWN_ADDRESSES, "".join(f"{each}\n" for each in found))
    return found


def _read_published(
    family: RecordFamily[tuple[str, ...]], members: Collection[str]
) -> list[str] | None:
    """Return None while the records cannot be read."""
    if not family.list_keys(read_digests(Watcher.TOKENS)):
        return [] if get_digests_path(Watcher.TOKENS).exists() else None
    try:
        published = family.read_all(Cib().texts())
    except CommandFailed:
        return None
    return sorted({address for name in members for address in published.get(name, ())})


def _has_valid_token() -> bool:
    """Whether a node may be about to join. A member without a running Pacemaker enrols no node."""
    try:
        tokens = TrustRecords(Cib().texts()).tokens()
    except CommandFailed:
        return False
    return any(token.expires > time.time() for token in tokens.values())
