"""Container disks as images with ext4: what all have in common, and RBD images.

The node mounts such a disk only while the container runs. On shared storage, ext4's multiple-mount
protection keeps a second node from mounting it.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from agent.core.command_plan import Command, command
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.preconditions import Precondition
from agent.core.process import run
from agent.core.progress import warn
from agent.core.wait import wait_until
from agent.guests.containers import krbd
from agent.guests.containers.model import ContainerError, RbdStorage, rootfs_dir
from agent.storages import registry
from agent.storages.model import Rbd
from agent.storages.volumes.network import RbdVolume
from agent.storages.volumes.query import inspect_existing

# A stopped container's mount namespace keeps its disks busy for a moment.
RELEASE_SECONDS = 30
# The kernel would otherwise write all inode tables in the background, and so fill a thin image.
MKFS = ("mkfs.ext4", "-q", "-E", "assume_storage_prezeroed=1")
MULTIPLE_MOUNT_PROTECTION = ("-O", "mmp")


class ImageVolumes(ABC):
    """What raw files and RBD images have in common. They have no linked clones."""

    copies_live = False

    @abstractmethod
    def disk(self, name: str) -> str:
        """Return the image's location."""

    @abstractmethod
    def _mount(self, name: str) -> None:
        """Attach the image to a block device, and mount that."""

    @abstractmethod
    def _detach(self, name: str) -> bool:
        """Release the block device of an unmounted image. Return False while it is in use."""

    def rootfs(self, name: str) -> str:
        """Return the value for lxc.rootfs.path. A hook mounts the image."""
        return f"dir:{rootfs_dir(name)}"

    def path(self, name: str) -> Path:
        """Return the directory of the files while the disk is open."""
        return rootfs_dir(name)

    def limit(self, _name: str, _size: int) -> tuple[Command, ...]:
        """Do nothing: an image has a fixed size."""
        return ()

    def open(self, name: str) -> tuple[Command, ...]:
        """Mount the image, unless it is mounted."""
        argv = ("mount", self.disk(name), str(self.path(name)))
        return (
            Command(argv, call=partial(self._open, name), undo_call=partial(self._undo_open, name)),
        )

    def close(self, name: str) -> tuple[Command, ...]:
        """Unmount the image if it is mounted, and verify that this node no longer uses it."""
        return (Command(("umount", str(self.path(name))), call=partial(self._close, name)),)

    def linked_clone(self, source: str, _name: str, _size: int) -> tuple[Command, ...]:
        """Raise ContainerError."""
        raise ContainerError(
            f"{self.disk(source)} is an image, which cannot have linked clones",
            hint="Make a full clone instead.",
        )

    def full_clone(self, source: str, _name: str, _size: int) -> tuple[Command, ...]:
        """Raise ContainerError. Such a disk is copied file by file."""
        raise ContainerError(f"{self.disk(source)} is an image, which is not copied as a whole")

    def bring_back(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: no rollback renames an image."""
        return ()

    def forget_aside(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: no rollback leaves an old image."""
        return ()

    def _open(self, name: str) -> None:
        if self.path(name).is_mount():
            return
        self.path(name).mkdir(parents=True, exist_ok=True)
        try:
            self._mount(name)
        except CommandFailed as error:
            self._detach(name)
            raise ContainerError(
                f"cannot mount {self.disk(name)}: {error.output}",
                hint="If another node uses the disk, this shows it: journalctl --dmesg --grep MMP",
                code=ErrorCode.FAILED,
            ) from error

    def _close(self, name: str) -> None:
        if self.path(name).is_mount():
            run(["umount", self.path(name)])
        what = f"this node to release {self.disk(name)}"
        wait_until(lambda: self._detach(name), RELEASE_SECONDS, what, pause=0.2)

    def _undo_open(self, name: str) -> None:
        try:
            self._close(name)
        except (SlipwayError, OSError) as error:
            warn(f"{self.disk(name)} is still in use: {error}")


@dataclass(frozen=True)
class RbdVolumes(ImageVolumes):
    """The images container-NAME in a Ceph pool. Their snapshots are Ceph's own."""

    storage: RbdStorage

    def disk(self, name: str) -> str:
        """Return the image's name with its pool."""
        return f"rbd:{self.storage.pool}/container-{name}"

    def find_volume(self, name: str) -> RbdVolume:
        """Return the image as a volume. Raises ContainerError if this node lacks the storage."""
        server = registry.load().get(self.storage.name)
        if not isinstance(server, Rbd) or server.pool != self.storage.pool:
            raise ContainerError(
                f"this node has no storage {self.storage} with the Ceph pool {self.storage.pool}",
                hint="Add it with: slipway storage add",
                code=ErrorCode.NOT_FOUND,
            )
        return RbdVolume(storage=self.storage.name, name=f"container-{name}", server=server)

    def create(self, name: str, size: int) -> tuple[Command, ...]:
        """Create an image with ext4, and mount it."""
        make = (*MKFS, *MULTIPLE_MOUNT_PROTECTION)
        return (
            *self.find_volume(name).plan_allocate(size),
            Command(
                (*make, self.disk(name)),
                call=lambda: run([*make, self._map(name)]),
                undo_call=partial(self._undo_open, name),
            ),
            *self.open(name),
        )

    def grow(self, name: str, size: int) -> tuple[Command, ...]:
        """Extend the image. The kernel is notified before that ends."""
        volume = self.find_volume(name)
        return volume.plan_grow(inspect_existing(volume), size)

    def grow_filesystem(self, name: str) -> tuple[Command, ...]:
        """Grow the mounted ext4."""
        argv = ("resize2fs", self.disk(name))
        return (Command(argv, call=lambda: run(["resize2fs", self._map(name)])),)

    def rename(self, _name: str, _new: str, _snapshots: Sequence[str]) -> tuple[Command, ...]:
        """Raise ContainerError."""
        raise ContainerError(
            f"the storage {self.storage} cannot rename a disk, because nodes lack Ceph's programs",
            hint="Clone the container under the new name, and then delete it.",
        )

    def snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Take a snapshot, after flushing the file system if it is mounted."""
        flush = replace(command("sync", "--file-system", self.path(name)), may_fail=True)
        return flush, *self.find_volume(name).plan_snapshot(label)

    def remove_snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Delete a snapshot."""
        volume = self.find_volume(name)
        return volume.plan_delete_snapshot(inspect_existing(volume), label)

    def rollback(
        self, name: str, label: str, _newer: tuple[str, ...], _size: int
    ) -> tuple[Command, ...]:
        """Roll back to a snapshot. All snapshots are kept."""
        volume = self.find_volume(name)
        return *self.close(name), *volume.plan_rollback(inspect_existing(volume), label)

    def question(self, name: str) -> tuple[str, ...]:
        """Return the command line that describes the image."""
        image = self.find_volume(name).image
        return ("qemu-img", "info", "--force-share", *image.options, "-f", "raw", image.location)

    def remove(
        self, name: str, _snapshots: tuple[str, ...], proofs: Sequence[Precondition]
    ) -> tuple[Command, ...]:
        """Delete the image and its snapshots. `proofs` verify that it is the right disk."""
        volume = self.find_volume(name)
        *before, delete = volume.plan_delete(inspect_existing(volume))
        return *self.close(name), *before, replace(delete, proofs=(*proofs, *delete.proofs))

    def _map(self, name: str) -> Path:
        volume = self.find_volume(name)
        return krbd.map_image(self.storage.name, volume.server, volume.name)

    def _mount(self, name: str) -> None:
        run(["mount", "--types", "ext4", self._map(name), self.path(name)])

    def _detach(self, name: str) -> bool:
        return krbd.unmap_image(self.storage.pool, f"container-{name}")
