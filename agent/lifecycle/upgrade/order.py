"""The order in which nodes are upgraded."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping
from datetime import date

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.view import read_members
from agent.ownership.keys import parse_claims


def read_upgrade_order(own: str) -> tuple[str, ...]:
    """Return the online members in upgrade order, or this standalone node. Raises SlipwayError."""
    if not local_daemons.is_cluster_configured():
        return (own,)
    view = read_members(own)
    guests = Counter(claim.node for claim in parse_claims(Cib().texts()).values())
    return sort_for_upgrade(view.online, view.leader, guests)


def sort_for_upgrade(
    nodes: Collection[str], leader: str | None, guests: Mapping[str, int]
) -> tuple[str, ...]:
    """Sort nodes by their number of guests. Pacemaker's designated controller comes last, because
    new features stay disabled until it has been upgraded.
    """
    return tuple(sorted(nodes, key=lambda node: (node == leader, guests.get(node, 0), node)))


def select_security_update_node(day: date, members: Collection[str]) -> str:
    """Return the member that installs unattended security updates on this day."""
    return sorted(members)[day.toordinal() % len(members)]
