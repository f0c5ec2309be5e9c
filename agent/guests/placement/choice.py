"""Chooses the member for a new guest."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import replace

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import read_section
from agent.core.errors import SlipwayError
from agent.guest_model import mappings
from agent.guests.placement.new_guests import read_partners
from agent.guests.placement.operations import GuestNeeds, NodeRoom, measure_room
from agent.ha.placement.planner import Host, Layout, Tenant, select_node
from agent.ownership.unavailable_nodes import parse_unavailable_nodes
from agent.runtime.dispatch import router

# Identical servers report slightly different amounts of RAM.
EQUAL_WITHIN_BYTES = 64 << 20


def choose_node(
    needs: GuestNeeds, guest: Tenant = Tenant("vm-"), mapped: Collection[str] = ()
) -> str:
    """Return the best member for a guest that uses these mappings, for an operation's `locate`.

    Members that are offline, silent or in maintenance are skipped. Returns "", which means this
    node, if it is standalone or no member is suitable; the operation then reports what is missing.
    """
    if not local_daemons.is_cluster_configured():
        return ""
    cluster = ClusterSnapshot()
    known, rooms = read_section(mappings.SECTION, cluster) if mapped else {}, {}
    nodes = [
        x
        for x in _list_available(cluster)
        if all(y in known and x in known[y].nodes for y in mapped)
    ]
    for node, answer in router.call_in_parallel(measure_room, needs, nodes).items():
        with suppress(SlipwayError, OSError):
            rooms[node] = answer.result()
    partners = read_partners(guest.name, cluster) if rooms and guest.name else None
    return select_roomiest(rooms, local_node_name(), guest, partners)


def select_roomiest(
    rooms: Mapping[str, NodeRoom],
    own: str,
    guest: Tenant = Tenant("vm-"),
    partners: Layout | None = None,
) -> str:
    """Return the planner's choice, or "". Among equals, `own` is preferred. Pure."""
    known = partners or Layout((), (), {})
    hosts = [replace(each, closed="it is unsuitable") for each in known.hosts.values()]
    for node, room in rooms.items():
        handicap = (EQUAL_WITHIN_BYTES + 1) * (node != own)
        used = room.memory_bytes - room.free_memory_bytes + handicap
        if room.is_suitable:
            hosts.append(Host(node, room.memory_bytes, room.cores, used, room.busy_cores))
    return select_node(known.revise(hosts, [guest]).rank([guest.key]))


def _list_available(cluster: ClusterSnapshot) -> list[str]:
    try:
        view, busy = cluster.view, parse_unavailable_nodes(cluster.texts())
    except SlipwayError:
        return []
    return [node for node in view.online if node not in busy] if view else []
