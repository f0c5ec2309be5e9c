"""Volumes as images with ext4: what all have in common, and RBD images.

The node mounts such a disk only while the container runs. On shared storage, ext4's multiple-mount
protection keeps a second node from mounting it.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence, Set
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from agent.core.command_plan import Command, command
from agent.core.errors import CommandFailed, ContainerError, ErrorCode, SlipwayError
from agent.core.preconditions import Precondition
from agent.core.process import run
from agent.core.progress import warn
from agent.core.wait import wait_until
from agent.storage import registry
from agent.storage.model import Rbd
from agent.storage.space import Space, measure_network_pool
from agent.storage.volumes import krbd
from agent.storage.volumes.file_systems import FileSystemVolume, Snapshots
from agent.storage.volumes.model import Ability, Commands, Volume, VolumeInfo
from agent.storage.volumes.network import RbdVolume
from agent.storage.volumes.query import inspect_existing

# A stopped container's mount namespace keeps its disks busy for a moment.
RELEASE_SECONDS = 30
# The kernel would otherwise write all inode tables in the background, and so fill a thin image.
MKFS = ("mkfs.ext4", "-q", "-E", "assume_storage_prezeroed=1")
MULTIPLE_MOUNT_PROTECTION = ("-O", "mmp")


@dataclass(frozen=True, kw_only=True)
class Ext4Image(FileSystemVolume):
    """What raw files and RBD images have in common. They are copied file by file."""

    @property
    def description(self) -> str:
        return "an image"

    @property
    def lacks(self) -> Set[Ability]:
        return {Ability.LINK}

    @abstractmethod
    def _mount(self) -> None:
        """Attach the image to a block device, and mount that."""

    @abstractmethod
    def _detach(self) -> bool:
        """Release the block device of an unmounted image. Return False while it is in use."""

    def plan_open(self) -> Commands:
        """Mount the image, unless it is mounted."""
        argv = ("mount", self.location, str(self.path))
        return (Command(argv, call=self._open, undo_call=self._undo_open),)

    def plan_close(self) -> Commands:
        """Unmount the image if it is mounted, and verify that this node no longer uses it."""
        return (Command(("umount", str(self.path)), call=self._close),)

    def plan_trim(self) -> Commands:
        return self._plan_trim_device()

    def plan_link(self, base: Volume, size: int) -> Commands:
        raise ContainerError(
            f"{base.source} is an image, which cannot have linked clones",
            hint="Make a full clone instead.",
        )

    def _open(self) -> None:
        if self.path.is_mount():
            return
        self.path.mkdir(parents=True, exist_ok=True)
        try:
            self._mount()
        except CommandFailed as error:
            self._detach()
            raise ContainerError(
                f"cannot mount {self.location}: {error.output}",
                hint="If another node uses the disk, this shows it: journalctl --dmesg --grep MMP",
                code=ErrorCode.FAILED,
            ) from error

    def _close(self) -> None:
        if self.path.is_mount():
            run(["umount", self.path])
        what = f"this node to release {self.location}"
        wait_until(self._detach, RELEASE_SECONDS, what, pause=0.2)

    def _undo_open(self) -> None:
        try:
            self._close()
        except (SlipwayError, OSError) as error:
            warn(f"{self.location} is still in use: {error}")


@dataclass(frozen=True, kw_only=True)
class RbdFileSystem(Ext4Image):
    """ext4 on an image in a Ceph pool. Its snapshots are Ceph's own."""

    pool: str

    @property
    def location(self) -> str:
        return f"rbd:{self.pool}/{self.stored_name}"

    @property
    def lacks(self) -> Set[Ability]:
        return {*super().lacks, Ability.RENAME}

    @property
    def identity_argv(self) -> tuple[str, ...]:
        image = self.find_device().image
        return "qemu-img", "info", "--force-share", *image.options, "-f", "raw", image.location

    def find_device(self) -> RbdVolume:
        """Return the image. Raises ContainerError if this node lacks the storage."""
        server = registry.load().get(self.storage)
        if not isinstance(server, Rbd) or server.pool != self.pool:
            raise ContainerError(
                f"this node has no storage {self.storage} with the Ceph pool {self.pool}",
                hint="Add it with: slipway storage create",
                code=ErrorCode.NOT_FOUND,
            )
        return RbdVolume(storage=self.storage, name=self.stored_name, server=server)

    def exists(self) -> bool:
        return self.find_device().inspect() is not None

    def read_identity(self) -> str:
        # Without Ceph's programs, no id can be read.
        return self.stored_name

    def list_snapshots(self) -> tuple[str, ...]:
        return found.snapshots if (found := self.find_device().inspect()) else ()

    def list_storage_snapshots(self) -> Snapshots:
        """A list must not wait for a server, which may be down."""
        return []

    def measure_space(self) -> Space | None:
        return measure_network_pool(self.storage)

    def plan_allocate(self, size: int) -> Commands:
        make = replace(
            self._plan_on_device(*MKFS, *MULTIPLE_MOUNT_PROTECTION), undo_call=self._undo_open
        )
        return *self.find_device().plan_allocate(size), make, *self.plan_open()

    def plan_extend(self, size: int) -> Commands:
        """The kernel is notified before this ends."""
        device = self.find_device()
        return device.plan_grow(inspect_existing(device), size)

    def plan_grow_file_system(self) -> Commands:
        return (self._plan_on_device("resize2fs"),)

    def plan_rename(self, new: Self, snapshots: Sequence[str]) -> Commands:
        raise ContainerError(
            f"the storage {self.storage} cannot rename a disk, because nodes lack Ceph's programs",
            hint="Clone the container under the new name, and then delete it.",
        )

    def plan_snapshot(self, label: str) -> Commands:
        flush = replace(command("sync", "--file-system", self.path), may_fail=True)
        return flush, *self.find_device().plan_snapshot(label)

    def plan_delete_snapshot(self, seen: VolumeInfo, label: str) -> Commands:
        device = self.find_device()
        return device.plan_delete_snapshot(inspect_existing(device), label)

    def plan_rollback(self, seen: VolumeInfo, label: str) -> Commands:
        device = self.find_device()
        return (
            *self.plan_close(),
            *device.plan_rollback(inspect_existing(device), label),
            self._plan_restore_size(seen.size, lambda: inspect_existing(device).size),
        )

    def plan_remove(
        self, snapshots: Sequence[str], preconditions: Sequence[Precondition]
    ) -> Commands:
        device = self.find_device()
        *before, delete = device.plan_delete(inspect_existing(device))
        return (
            *self.plan_close(),
            *before,
            replace(delete, preconditions=(*preconditions, *delete.preconditions)),
        )

    def _plan_on_device(self, *argv: str) -> Command:
        return Command((*argv, self.location), call=lambda: run([*argv, self._map()]))

    def _map(self) -> Path:
        return krbd.map_image(self.storage, self.find_device().server, self.stored_name)

    def _mount(self) -> None:
        run(["mount", "--types", "ext4", "--options", "discard", self._map(), self.path])

    def _detach(self) -> bool:
        return krbd.unmap_image(self.pool, self.stored_name)
