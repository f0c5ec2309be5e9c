"""Container disks as logical volumes. Snapshots and linked clones need a thin pool."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from agent.core.command_plan import (
    Command,
    command,
    destructive_command,
    plan_create_with_undo,
)
from agent.core.preconditions import Precondition, require_output
from agent.guests.containers.meters import plan_metered_copy
from agent.guests.containers.model import ContainerError, rootfs_dir, temporary_snapshot_name
from agent.node.storage import LvmThin
from agent.storages.volumes.devices import created_this_run, plan_create_logical_volume

# By default, LVM does not activate a thin snapshot automatically.
NO_ACTIVATION_SKIP = ("--setactivationskip", "n")


@dataclass(frozen=True)
class LvmVolumes:
    """The volumes container-NAME and container-NAME.SNAPSHOT in a volume group."""

    storage: LvmThin

    def rootfs(self, name: str) -> str:
        """Return the value for lxc.rootfs.path. LXC mounts the volume itself."""
        return f"lvm:{self._device(name)}"

    def path(self, name: str) -> Path:
        """Return the directory of the files while the disk is open."""
        return rootfs_dir(name)

    def disk(self, name: str) -> str:
        """Return the volume's device."""
        return str(self._device(name))

    def create(self, name: str, size: int) -> tuple[Command, ...]:
        """Create a volume of `size` bytes with ext4, and mount it."""
        device = self._device(name)
        return (
            self._new_volume(name, size),
            command("mkfs.ext4", "-q", device),
            *self.open(name),
        )

    def limit(self, _name: str, _size: int) -> tuple[Command, ...]:
        """Do nothing: a volume has a fixed size."""
        return ()

    def grow(self, name: str, size: int) -> tuple[Command, ...]:
        """Extend the volume. LVM rounds to extents, and fails if the volume has that size."""
        volume = self._volume(name)
        is_enough = require_output(
            *("lvs", "--noheadings", "--options", "lv_name", "--select", f"lv_size>={size}b"),
            volume,
            says=_lv(name),
        )
        return (replace(command("lvextend", "--size", f"{size}b", volume), reached=is_enough),)

    def grow_filesystem(self, name: str) -> tuple[Command, ...]:
        """Grow the mounted ext4."""
        return (command("resize2fs", self._device(name)),)

    def rename(self, name: str, new: str, snapshots: Sequence[str]) -> tuple[Command, ...]:
        """Rename the snapshots, and then the volume."""
        rename = ("lvrename", self.storage.volume_group)
        ends = (*(f".{label}" for label in snapshots), "")
        pairs = ((_lv(name + end), _lv(new + end)) for end in ends)
        return tuple(plan_create_with_undo(*rename, a, b, undo=(*rename, b, a)) for a, b in pairs)

    def open(self, name: str) -> tuple[Command, ...]:
        """Mount the volume."""
        path = rootfs_dir(name)
        return (
            command("install", "--directory", path),
            command("mount", self._device(name), path, undo=("umount", path)),
        )

    def close(self, name: str) -> tuple[Command, ...]:
        """Unmount the volume."""
        return (command("umount", rootfs_dir(name)),)

    def snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Take a thin snapshot. LVM freezes the file system briefly."""
        self._require_thin_pool("snapshots")
        origin = self._volume(name)
        return (command("lvcreate", "--snapshot", "--name", f"{_lv(name)}.{label}", origin),)

    def remove_snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Delete a snapshot."""
        return (command("lvremove", "--yes", f"{self._volume(name)}.{label}"),)

    def rollback(
        self, name: str, label: str, _newer: tuple[str, ...], _size: int
    ) -> tuple[Command, ...]:
        """Replace the volume with a snapshot of the snapshot. All snapshots are kept."""
        group, volume = self.storage.volume_group, _lv(name)
        aside = f"{volume}+old"
        return (
            plan_create_with_undo(
                "lvrename", group, volume, aside, undo=("lvrename", group, aside, volume)
            ),
            self._clone(volume, f"{volume}.{label}"),
            *self.forget_aside(name),
        )

    def bring_back(self, name: str) -> tuple[Command, ...]:
        """Restore the disk that an interrupted rollback has renamed."""
        return (command("lvrename", self.storage.volume_group, f"{_lv(name)}+old", _lv(name)),)

    def forget_aside(self, name: str) -> tuple[Command, ...]:
        """Delete the disk that a rollback has replaced, if the new disk exists."""
        there = require_output(
            *self.question(name), says="", otherwise="the new disk does not exist"
        )
        gone = destructive_command("lvremove", "--yes", f"{self._volume(name)}+old", proofs=[there])
        return (replace(gone, final=True),)

    def question(self, name: str) -> tuple[str, ...]:
        """Return the command line that prints the volume's UUID."""
        return ("lvs", "--noheadings", "--options", "lv_uuid", self._volume(name))

    def linked_clone(self, source: str, name: str, _size: int) -> tuple[Command, ...]:
        """Take a writable thin snapshot, which does not depend on the source."""
        self._require_thin_pool("linked clones")
        return (self._clone(_lv(name), _lv(source)),)

    def full_clone(self, source: str, name: str, size: int) -> tuple[Command, ...]:
        """Copy every block that is in use."""
        origin = source
        before: tuple[Command, ...] = ()
        after: tuple[Command, ...] = ()
        if self.storage.thin_pool:
            origin = temporary_snapshot_name(source, name)
            moment = self._volume(origin)
            before = (
                replace(destructive_command("lvremove", "--yes", moment, proofs=()), may_fail=True),
                self._clone(_lv(origin), _lv(source)),
            )
            after = (
                destructive_command("lvremove", "--yes", moment, proofs=[created_this_run(moment)]),
            )
        # A thick volume would show an earlier volume's data in the blocks that dd skips.
        sparse = "sparse," if self.storage.thin_pool else ""
        return (
            *before,
            self._new_volume(name, size),
            plan_metered_copy(
                "dd",
                f"if={self._device(origin)}",
                f"of={self._device(name)}",
                *("bs=4M", f"conv={sparse}fsync", "status=none"),
                total=size,
            ),
            *after,
        )

    def remove(
        self, name: str, snapshots: tuple[str, ...], proofs: Sequence[Precondition]
    ) -> tuple[Command, ...]:
        """Delete the disk and its snapshots. `proofs` verify that it is the right disk."""
        volumes = [self._volume(name), *(f"{self._volume(name)}.{label}" for label in snapshots)]
        return (destructive_command("lvremove", "--yes", *volumes, proofs=proofs),)

    @property
    def copies_live(self) -> bool:
        """Whether a full clone of a running container is a point-in-time copy."""
        return bool(self.storage.thin_pool)

    def _new_volume(self, name: str, size: int) -> Command:
        thin = ("--thin", "--virtualsize") if self.storage.thin_pool else ("--size",)
        pool = f"/{self.storage.thin_pool}" if self.storage.thin_pool else ""
        wipe = ("--yes", "--wipesignatures", "y")
        group = f"{self.storage.volume_group}{pool}"
        return self._make(_lv(name), *wipe, *thin, f"{size}b", group)

    def _clone(self, volume: str, origin: str) -> Command:
        group = self.storage.volume_group
        return self._make(volume, "--snapshot", *NO_ACTIVATION_SKIP, f"{group}/{origin}")

    def _make(self, volume: str, *options: str) -> Command:
        return plan_create_logical_volume(self.storage.volume_group, volume, *options)

    def _require_thin_pool(self, what: str) -> None:
        if not self.storage.thin_pool:
            raise ContainerError(
                f"{what} need a thin pool, but volume group {self.storage.volume_group} has none"
            )

    def _volume(self, name: str) -> str:
        return f"{self.storage.volume_group}/{_lv(name)}"

    def _device(self, name: str) -> Path:
        return Path("/dev", self._volume(name))


def _lv(name: str) -> str:
    return f"container-{name}"
