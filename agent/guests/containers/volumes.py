"""The operations that every kind of storage offers for container disks."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import Protocol, assert_never

from agent.core.command_plan import Command
from agent.core.preconditions import Precondition
from agent.guests.containers.btrfs import BtrfsVolumes
from agent.guests.containers.images import RbdVolumes
from agent.guests.containers.lvm import LvmVolumes
from agent.guests.containers.model import ContainerStorage, ImageStorage, RbdStorage
from agent.guests.containers.raw_files import FileVolumes
from agent.guests.containers.zfs import ZfsVolumes
from agent.node.storage import Directory, LvmThin, Zfs
from agent.storages import space


class VolumeBackend(Protocol):
    """Plans commands for a container's disk, given the disk's name. Sizes are in bytes."""

    @property
    def storage(self) -> ContainerStorage:
        """The storage of the disks."""

    @property
    def copies_live(self) -> bool:
        """Whether a full clone of a running container is a point-in-time copy."""

    def rootfs(self, name: str) -> str:
        """Return the value for lxc.rootfs.path."""

    def path(self, name: str) -> Path:
        """Return the directory of the files while the disk is open."""

    def disk(self, name: str) -> str:
        """Return the disk's device, directory or dataset."""

    def create(self, name: str, size: int) -> tuple[Command, ...]:
        """Create an empty disk and open it."""

    def limit(self, name: str, size: int) -> tuple[Command, ...]:
        """Limit a new disk to its size, after it was filled."""

    def grow(self, name: str, size: int) -> tuple[Command, ...]:
        """Enlarge a disk, which may be in use."""

    def grow_filesystem(self, name: str) -> tuple[Command, ...]:
        """Make the file system of an open disk use all of it."""

    def rename(self, name: str, new: str, snapshots: Sequence[str]) -> tuple[Command, ...]:
        """Rename these snapshots, and then the disk, which is not in use."""

    def open(self, name: str) -> tuple[Command, ...]:
        """Make the disk's files accessible at `path`."""

    def close(self, name: str) -> tuple[Command, ...]:
        """Release the disk for LXC."""

    def snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Take a snapshot."""

    def remove_snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Delete a snapshot."""

    def rollback(
        self, name: str, label: str, newer: tuple[str, ...], size: int
    ) -> tuple[Command, ...]:
        """Roll back to a snapshot. `newer` lists the snapshots taken after it."""

    def linked_clone(self, source: str, name: str, size: int) -> tuple[Command, ...]:
        """Create a disk that shares unchanged data with the source. It is not opened."""

    def full_clone(self, source: str, name: str, size: int) -> tuple[Command, ...]:
        """Create an independent copy of the source's disk. It is not opened."""

    def bring_back(self, name: str) -> tuple[Command, ...]:
        """Restore the disk that an interrupted rollback has renamed."""

    def forget_aside(self, name: str) -> tuple[Command, ...]:
        """Delete the disk that a rollback has replaced, if the new disk exists."""

    def question(self, name: str) -> tuple[str, ...]:
        """Return the command line that prints the disk's unique id."""

    def remove(
        self, name: str, snapshots: tuple[str, ...], proofs: Sequence[Precondition]
    ) -> tuple[Command, ...]:
        """Delete the disk and its snapshots. `proofs` verify that it is the right disk."""


def make_volume_backend(storage: ContainerStorage, *, quota: bool = False) -> VolumeBackend:
    """Return the backend for a storage. For `quota`, see `BtrfsVolumes`."""
    match storage:
        case LvmThin():
            return LvmVolumes(storage)
        case Zfs():
            return ZfsVolumes(storage)
        case Directory():
            return BtrfsVolumes(storage, quota)
        case ImageStorage():
            return FileVolumes(storage)
        case RbdStorage():
            return RbdVolumes(storage)
        case _:
            assert_never(storage)


def make_destination(storage: ContainerStorage) -> space.Destination:
    """Return a storage, for a step that writes much data to one of its disks."""
    measure: Callable[[], space.Space | None]
    match storage:
        case LvmThin():
            measure = partial(space.measure_thin_pool, storage.volume_group, storage.thin_pool)
        case Zfs():
            measure = partial(space.measure_dataset, storage.dataset)
        case Directory() | ImageStorage():
            measure = partial(space.measure_folder, storage.path)
        case RbdStorage():
            measure = partial(space.measure_network_pool, storage.name)
    return space.Destination(str(storage), measure)


def guard_transfers(
    steps: Iterable[Command], volumes: VolumeBackend, archive: Path | None = None
) -> list[Command]:
    """Keep the steps that report progress from filling the storage.

    If they extract an archive, they need at least its size.
    """
    destination = make_destination(volumes.storage)
    size, estimate = (space.UNKNOWN_SIZE, lambda: archive.stat().st_size) if archive else (0, None)
    return [destination.guard(each, size, estimate) if each.meter else each for each in steps]
