"""The containers' own storage layer of 0.1.0 to 0.3.0, whose methods took a disk's name."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import cast

from agent.core.preconditions import Precondition
from agent.definitions.lxc.model import SYNC_SNAPSHOT_PREFIX, ContainerStorage
from agent.definitions.lxc.volumes import ContainerVolumes
from agent.storage.volumes.ext4_images import RbdFileSystem
from agent.storage.volumes.file_systems import CLONE_SNAPSHOT_PREFIX
from agent.storage.volumes.model import Commands, VolumeInfo
from agent.storage.volumes.network import RbdVolume
from agent.storage.volumes.raw_files import RawFileSystem

INTERNAL_SNAPSHOTS = (CLONE_SNAPSHOT_PREFIX, SYNC_SNAPSHOT_PREFIX)
_UNKNOWN = VolumeInfo(0, "")


class VolumeBackend(ContainerVolumes):
    """Each method passes its call to the disk's volume."""

    @property
    def copies_live(self) -> bool:
        return self["any"].can_link

    def rootfs(self, name: str) -> str:
        return self[name].lxc_source

    def path(self, name: str) -> Path:
        return self[name].path

    def disk(self, name: str) -> str:
        return self[name].location

    def question(self, name: str) -> tuple[str, ...]:
        return self[name].identity_argv

    def create(self, name: str, size: int) -> Commands:
        return self[name].plan_allocate(size)

    def limit(self, name: str, size: int) -> Commands:
        return self[name].plan_limit(size)

    def grow(self, name: str, size: int) -> Commands:
        return self[name].plan_extend(size)

    def grow_filesystem(self, name: str) -> Commands:
        return self[name].plan_grow_file_system()

    def grow_closed_filesystem(self, name: str) -> Commands:
        return self[name].plan_grow(_UNKNOWN, 0)[1:]

    def rename(self, name: str, new: str, snapshots: Sequence[str]) -> Commands:
        return self[name].plan_rename(self[new], snapshots)

    def open(self, name: str) -> Commands:
        return self[name].plan_open()

    def close(self, name: str) -> Commands:
        return self[name].plan_close()

    def snapshot(self, name: str, label: str) -> Commands:
        return self[name].plan_snapshot(label)

    def remove_snapshot(self, name: str, label: str) -> Commands:
        return self[name].plan_delete_snapshot(_UNKNOWN, label)

    def rollback(self, name: str, label: str, newer: tuple[str, ...], size: int) -> Commands:
        return self[name].plan_rollback(VolumeInfo(size, "", (label, *newer)), label)

    def linked_clone(self, source: str, name: str, size: int) -> Commands:
        return self[name].plan_link(self[source], size)

    def full_clone(self, source: str, name: str, size: int) -> Commands:
        return self[name].plan_copy(self[source], size)

    def bring_back(self, name: str) -> Commands:
        return self[name].plan_bring_back()

    def forget_aside(self, name: str) -> Commands:
        return self[name].plan_delete_replaced()

    def remove(
        self, name: str, snapshots: tuple[str, ...], proofs: Sequence[Precondition] = ()
    ) -> Commands:
        return self[name].plan_remove(snapshots, proofs)

    def find_volume(self, name: str) -> RbdVolume:
        return cast(RbdFileSystem, self[name]).find_device()

    def list_snapshots(self, pattern: str) -> list[str]:
        return [".".join(x) for x in cast(RawFileSystem, self["any"]).find_snapshots(pattern)]


def make_volume_backend(storage: ContainerStorage, *, quota: bool = False) -> VolumeBackend:
    """Return the backend for a storage."""
    return VolumeBackend(storage, quota)
