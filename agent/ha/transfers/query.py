"""Finds the route of a transfer from this member to another."""

from __future__ import annotations

import socket

from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.registry import TRANSFER_ADDRESSES
from agent.configuration import read_section
from agent.core import ports
from agent.core.progress import warn
from agent.ha.transfers.model import Route, TransferKind
from agent.ha.transfers.section import SECTION

CONNECT_SECONDS = 5.0


def find_route(kind: TransferKind, node: str, cluster: ClusterSnapshot) -> Route:
    """Return the route to a member. Raises SlipwayError.

    If the dedicated network cannot be used, this warns and chooses the first cluster link. Failing
    instead would make Pacemaker restart a migrating VM, and would let replicas grow old.
    """
    config = read_section(SECTION, cluster)
    settings = config.migration if kind == "migration" else config.replication
    limit = settings.bandwidth_mib or 0
    if settings.network is None:
        return Route(bandwidth_mib=limit)
    published = TRANSFER_ADDRESSES.read_all(cluster.texts())
    found = {x: settings.select_addresses(published.get(x, ())) for x in (local_node_name(), node)}
    if missing := [name for name, addresses in found.items() if not addresses]:
        reason = f"{missing[0]} has no address"
    elif _responds(found[node][0]):
        return Route(found[node][0], limit)
    else:
        reason = f"{node} does not respond at {found[node][0]}"
    warn(
        f"{reason} in the {kind} network {settings.network}, so the {kind} uses the first "
        "cluster link; see: slipway config status"
    )
    return Route(bandwidth_mib=limit)


def _responds(address: str) -> bool:
    """This port is open only to members, so it also shows that the firewall there is current."""
    try:
        socket.create_connection((address, ports.OPERATIONS), CONNECT_SECONDS).close()
    except OSError:
        return False
    return True
