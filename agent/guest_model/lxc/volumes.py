"""Finds the volume of a container's disk on the storage that its record names."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import assert_never

from agent.core.command_plan import Command
from agent.guest_model.lxc.model import (
    ContainerStorage,
    ImageStorage,
    MirrorStorage,
    RbdStorage,
    mount_lock_path,
    rootfs_dir,
)
from agent.node.storage import Directory, LvmThin, Zfs
from agent.storage import space
from agent.storage.volumes.btrfs import BtrfsFileSystem
from agent.storage.volumes.ext4_images import RbdFileSystem
from agent.storage.volumes.file_systems import PREFIX, FileSystemVolume
from agent.storage.volumes.lvm import LvmFileSystem
from agent.storage.volumes.mirrored import MirroredFileSystem
from agent.storage.volumes.raw_files import RawFileSystem
from agent.storage.volumes.zfs import ZfsFileSystem


@dataclass(frozen=True)
class ContainerVolumes:
    """A storage's volumes, by the names of disks. `quota`: a btrfs has its quotas enabled."""

    storage: ContainerStorage
    quota: bool = False

    def __getitem__(self, name: str) -> FileSystemVolume:
        path, storage, title = rootfs_dir(name), self.storage, str(self.storage)
        match storage:
            case LvmThin(volume_group=group, thin_pool=pool):
                return LvmFileSystem(
                    storage=title, name=name, path=path, group=group, thin_pool=pool
                )
            case Zfs(dataset=parent):
                return ZfsFileSystem(storage=title, name=name, path=path, parent=parent)
            case Directory(path=folder):
                path = folder / (PREFIX + name)
                return BtrfsFileSystem(storage=title, name=name, path=path, has_quotas=self.quota)
            case ImageStorage(path=folder, shared=shared):
                lock = mount_lock_path(path.parent.name)
                return RawFileSystem(
                    storage=title, name=name, path=path, shared=shared, folder=folder, lock=lock
                )
            case RbdStorage(pool=pool):
                return RbdFileSystem(storage=title, name=name, path=path, shared=True, pool=pool)
            case MirrorStorage(volume_group=group):
                return MirroredFileSystem(
                    storage=title, name=name, path=path, shared=True, group=group
                )
            case _:
                assert_never(storage)


def make_destination(storage: ContainerStorage) -> space.Destination:
    """Return a storage, for a step that writes much data to one of its disks."""
    return space.Destination(str(storage), ContainerVolumes(storage)["any"].measure_space)


def guard_transfers(
    steps: Iterable[Command], volumes: ContainerVolumes, archive: Path | None = None
) -> list[Command]:
    """Keep the steps that report progress from filling the storage.

    If they extract an archive, they need at least its size.
    """
    destination = make_destination(volumes.storage)
    size, estimate = (space.UNKNOWN_SIZE, lambda: archive.stat().st_size) if archive else (0, None)
    return [destination.guard(each, size, estimate) if each.meter else each for each in steps]
