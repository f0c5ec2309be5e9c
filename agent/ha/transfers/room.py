"""Checks that another member has room for guests' data, and keeps its storages' reserve."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial

from agent.cluster.network.libvirt import member_uri
from agent.core.caller import Caller, Role, acting_as, current_caller
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, operation
from agent.core.process import run
from agent.guest_model.lxc.model import ContainerStorage
from agent.guest_model.lxc.query import find_storage_name
from agent.guest_model.lxc.volumes import make_destination
from agent.node import config, hypervisor
from agent.node.storage import LvmThin, Zfs
from agent.runtime.dispatch import router
from agent.storage.management.operations import list_storages
from agent.storage.space import Destination, Space, measure_volume_group
from agent.storage.volumes.lvm import LvmVolume
from agent.storage.volumes.query import read_storages

# Each measurement during a copy costs the member a process.
SHORTEST_PAUSE = 0.5
# The name of a VM's storage, or a storage as a container's disk records it.
Place = str | ContainerStorage


@dataclass(frozen=True)
class Need:
    """The room that a disk needs on a member's storage.

    Attributes:
        measure: Returns the bytes of its data. It is called only if they matter.
        size: The bytes that it takes on a storage that allocates it in full.
        is_compressed: Its data is measured after compression, so it will shrink no further.
    """

    storage: Place
    measure: Callable[[], int]
    size: int = 0
    is_compressed: bool = False

    @cached_property
    def data(self) -> int:
        """The bytes of its data; 0 if they cannot be measured."""
        try:
            return self.measure()
        except (SlipwayError, OSError, ValueError, LookupError):
            return 0


@dataclass(frozen=True)
class Room:
    """The space of a member's storages. A storage whose space is unknown is left out."""

    node: str
    spaces: Mapping[Place, Space]

    def check(self, needs: Iterable[Need]) -> None:
        """Raise StorageFullError, with both sizes, unless these disks fit together."""
        needs = tuple(needs)
        for storage, space in self.spaces.items():
            own = [each for each in needs if each.storage == storage]
            if size := sum(each.size if space.preallocates else each.data for each in own):
                may_shrink = space.compresses and not all(each.is_compressed for each in own)
                known = partial(replace, space, compresses=may_shrink)
                Destination(_describe(storage, self.node), known, choice="node").check(size)

    def guard(self, step: Command, abort: Callable[[], object] | None = None) -> Command:
        """Have a step that writes to these storages stop at their reserve; see Destination."""
        for storage, space in self.spaces.items():
            if not space.preallocates:
                measure = partial(_ask_member, self.node, storage, current_caller())
                name = _describe(storage, self.node)
                step = Destination(name, measure, SHORTEST_PAUSE, "node", abort).guard(step)
        return step


class SpaceRequest(Request):
    """One of this node's storages."""

    storage: Place


@operation("transfer.space", role=Role.ADMINISTRATOR, changes=False)
def measure_storage(request: SpaceRequest) -> Space | None:
    """Measure a storage to which a member wants to copy a guest's disks."""
    storage = request.storage
    if isinstance(storage, LvmThin) and not storage.thin_pool:
        return measure_volume_group(storage.volume_group)
    if not isinstance(storage, str):
        return make_destination(storage).measure()
    volume = read_storages().get_volume(storage, "any")
    if isinstance(volume, LvmVolume):
        return measure_volume_group(volume.group)
    return volume.measure_space()


def read_room(node: str, needs: Iterable[Need]) -> Room:
    """Measure the storages of a member that these disks need."""
    spaces = {}
    for storage in dict.fromkeys(each.storage for each in needs):
        # A member that is down, or lacks the storage, is reported by the transfer itself.
        with suppress(SlipwayError, OSError):
            if space := _ask_member(node, storage, current_caller()):
                spaces[storage] = space
    return Room(node, spaces)


def require_room(node: str, needs: Iterable[Need]) -> Room:
    """Return a member's room for these disks. Raises StorageFullError if they do not fit."""
    needs = tuple(needs)
    room = read_room(node, needs)
    room.check(needs)
    return room


def find_dataset_storage(dataset: str) -> Zfs:
    """Return the storage that holds a ZFS dataset or volume."""
    return Zfs.model_construct(dataset=dataset.rpartition("/")[0] or dataset)


def measure_dataset_data(dataset: str) -> int:
    """Return the compressed bytes of a ZFS dataset, without its snapshots. Raises SlipwayError."""
    return int(run(["zfs", "get", "-H", "-p", "-o", "value", "referenced", dataset]).stdout)


def _describe(storage: Place, node: str) -> str:
    return f"storage {storage} on {node}"


def _ask_member(node: str, storage: Place, caller: Caller) -> Space | None:
    # An operator may migrate a guest, but may not call the target's operations directly.
    with acting_as(replace(caller, role=max(caller.role, Role.ADMINISTRATOR))):
        try:
            return router.call(measure_storage, SpaceRequest(storage=storage), node)
        except SlipwayError as error:
            if error.code is not ErrorCode.NOT_FOUND:
                raise
        return _ask_previous_release(node, storage)


def _ask_previous_release(node: str, storage: Place) -> Space | None:
    """It only lists its storages by name, and does not say how far they can grow."""
    name = storage if isinstance(storage, str) else find_storage_name(config.load(), storage)
    if isinstance(storage, Zfs):
        # This refreshes libvirt's figures, which are all that the list has for ZFS.
        hypervisor.list_volumes(member_uri(node))
    for each in router.call(list_storages, Request(), node).storages:
        if each.name == name and each.capacity_bytes:
            free, is_thick = each.capacity_bytes - each.used_bytes, each.kind in ("lvm", "logical")
            return Space(each.capacity_bytes, free, each.kind == "zfs", preallocates=is_thick)
    return None
