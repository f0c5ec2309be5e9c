"""The query with which a member tells how much room it has for a new guest."""

from __future__ import annotations

import os
from pathlib import Path

from agent.core.caller import Role
from agent.core.host import read_ram_bytes
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.guest_model.lxc.query import list_bridges
from agent.guests import query
from agent.guests.placement.load import read_recent_usage
from agent.ownership.keys import make_guest_key
from agent.storage.states import read_storage_states


class GuestNeeds(Request):
    """What a node must have for a new guest: active storages, bridges, and files."""

    storages: tuple[str, ...] = ()
    bridges: tuple[str, ...] = ()
    files: tuple[Path, ...] = ()


class NodeRoom(LenientModel):
    """Whether a node meets a guest's needs, and its RAM minus that of its guests.

    Stopped guests count, so that guests that are created one after another are spread out.
    """

    is_suitable: bool
    free_memory_bytes: int
    memory_bytes: int
    cores: int
    busy_cores: float


@operation("guest.room", role=Role.ADMINISTRATOR, changes=False)
def measure_room(request: GuestNeeds) -> NodeRoom:
    """Return this node's room for a new guest."""
    active = read_storage_states()
    memory, guests = read_ram_bytes(), query.list_guests()
    running = (
        make_guest_key("vm" if x.kind == "machine" else "container", x.name)
        for x in guests
        if x.state == "running"
    )
    return NodeRoom(
        is_suitable=all(active.get(name) for name in request.storages)
        and set(request.bridges) <= set(list_bridges())
        and all(path.exists() for path in request.files),
        free_memory_bytes=memory - sum(guest.memory_bytes for guest in guests),
        memory_bytes=memory,
        cores=os.cpu_count() or 1,
        busy_cores=sum(read_recent_usage(key)[0] for key in running),
    )
