"""Plans the volume of a new disk, which is empty or a copy of a stored cloud image."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from agent.core.errors import ErrorCode, SlipwayError
from agent.guests.images import store
from agent.guests.images.formats import inspect_image
from agent.guests.vm.disks.ownership import name_disk
from agent.guests.vm.model import NewDisk
from agent.storage.volumes.model import Commands, Image, Volume
from agent.storage.volumes.query import NodeStorages


@dataclass(frozen=True)
class Allocation:
    """A volume that does not exist yet, and the commands that create it."""

    volume: Volume
    commands: Commands


def plan_allocation(
    storages: NodeStorages,
    storage: str,
    disk: NewDisk,
    vm: str,
    target: str,
    planned: Sequence[Volume] = (),
) -> Allocation:
    """Plan a disk's volume on a storage. Raises SlipwayError."""
    volume = name_disk(storages, storage, vm, target, planned, disk)
    if disk.image is None:
        return Allocation(volume, volume.plan_allocate(disk.size_bytes or 0))
    stored = store.find_image(disk.image)
    if stored.kind != "cloud":
        raise SlipwayError(f"{stored} is an ISO, not a cloud image", code=ErrorCode.INVALID)
    image = inspect_image(stored.path)
    size = max(disk.size_bytes or 0, image.size_bytes)
    fill = volume.plan_fill(Image(image.source, ""), size, f"Copying {stored.name}")
    return Allocation(volume, fill)
