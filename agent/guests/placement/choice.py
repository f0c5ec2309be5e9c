"""Chooses the member with the most room for a new guest."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import crm_mon
from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import SlipwayError
from agent.definitions.unavailable_nodes import parse_unavailable_nodes
from agent.guests.placement.operations import GuestNeeds, NodeRoom, measure_room
from agent.runtime.dispatch import router

# Identical servers report slightly different amounts of RAM.
EQUAL_WITHIN_BYTES = 64 << 20


def choose_node(needs: GuestNeeds) -> str:
    """Return the member with the most room, for an operation's `locate`.

    Members that are offline, in maintenance or run 0.2.0 are skipped. Returns "", which means this
    node, if it is standalone or no member is suitable; the operation then reports what is missing.
    """
    if not local_daemons.is_cluster_configured():
        return ""
    rooms = {}
    for node, answer in router.call_in_parallel(measure_room, needs, _list_available()).items():
        with suppress(SlipwayError, OSError):
            rooms[node] = answer.result()
    return select_roomiest(rooms, local_node_name())


def select_roomiest(rooms: Mapping[str, NodeRoom], own: str) -> str:
    """Return the suitable node with the most free RAM, or "". Among equals, `own` is preferred."""
    free = {node: room.free_memory_bytes for node, room in rooms.items() if room.is_suitable}
    best = [node for node in free if free[node] >= max(free.values()) - EQUAL_WITHIN_BYTES]
    return own if own in best else min(best, default="")


def _list_available() -> list[str]:
    try:
        view, busy = crm_mon.read_pacemaker(), parse_unavailable_nodes(Cib().texts())
    except SlipwayError:
        return []
    return [node for node in view.online if node not in busy] if view else []
