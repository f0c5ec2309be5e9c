"""Plan copy-on-write snapshots of the root file system on LVM, ZFS and btrfs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from agent.core.command_plan import Command, command, destructive_command, plan_create_with_undo
from agent.core.preconditions import require_output

SNAPSHOT_NAME = "old-system"
# The LVM tag or ZFS property value that identifies a snapshot as an upgrade's.
MARK = "slipway-old-system"
ZFS_MARK = "slipway:made-by"


class RootVolume(Protocol):
    """A root volume, and the commands for its snapshot.

    `mount` returns the mount arguments of the snapshot, and `mount_new` those of the root as seen
    from the snapshot. `settle` returns shell lines that delete the snapshot after a rollback; they
    can be interrupted and repeated.
    """

    def keep(self) -> tuple[Command, ...]:
        """Return the commands that create the snapshot."""

    def forget(self) -> tuple[Command, ...]:
        """Return the commands that delete the snapshot."""

    def mount(self) -> tuple[str, ...]: ...

    def mount_new(self) -> tuple[str, ...]: ...

    def parameters(self, own: Sequence[str]) -> tuple[str, ...]:
        """Return the snapshot's kernel parameters, given those of the root."""

    def settle(self) -> tuple[str, ...]: ...

    def reserve(self) -> tuple[str, ...]:
        """Return lines of shell that give the copy room for the changes of a rollback."""


@dataclass(frozen=True)
class LvmRoot:
    """A root on a logical volume. Its snapshot uses free space of the volume group."""

    group: str
    volume: str
    filesystem: str

    @property
    def _copy(self) -> str:
        return f"{self.group}/{SNAPSHOT_NAME}"

    def keep(self) -> tuple[Command, ...]:
        snapshot = ("lvcreate", "--yes", "--snapshot", "--addtag", MARK, "--name", SNAPSHOT_NAME)
        # The rest is for the thin pool, which grows when guests fill it.
        size = ("--extents", "50%FREE")
        origin = f"{self.group}/{self.volume}"
        return (
            plan_create_with_undo(*snapshot, *size, origin, undo=("lvremove", "--yes", self._copy)),
        )

    def forget(self) -> tuple[Command, ...]:
        tags = require_output(
            "lvs", "--noheadings", "--options", "lv_tags", self._copy, contains=MARK
        )
        return (destructive_command("lvremove", "--yes", self._copy, preconditions=[tags]),)

    def mount(self) -> tuple[str, ...]:
        return (*self._options(), f"/dev/{self._copy}")

    def mount_new(self) -> tuple[str, ...]:
        return (*self._options(), f"/dev/{self.group}/{self.volume}")

    def parameters(self, own: Sequence[str]) -> tuple[str, ...]:
        kept = [each for each in own if not each.startswith(("root=", "rootflags="))]
        flags = ["rootflags=nouuid"] if self.filesystem == "xfs" else []
        return (f"root=/dev/{self._copy}", *flags, *kept)

    def settle(self) -> tuple[str, ...]:
        return _render_removal(self)

    def reserve(self) -> tuple[str, ...]:
        # The snapshot stores each block that is overwritten on the root, and fails when it is full.
        return (f"lvextend --extents +50%FREE {self._copy} || true",)

    def _options(self) -> tuple[str, ...]:
        # XFS does not mount two file systems of one UUID.
        return ("-o", "nouuid") if self.filesystem == "xfs" else ()


@dataclass(frozen=True)
class ZfsRoot:
    """A root on a ZFS dataset. Its snapshot is cloned to a sibling dataset."""

    dataset: str

    @property
    def _copy(self) -> str:
        return f"{self.dataset.rpartition('/')[0]}/{SNAPSHOT_NAME}"

    @property
    def _snapshot(self) -> str:
        return f"{self.dataset}@{SNAPSHOT_NAME}"

    def keep(self) -> tuple[Command, ...]:
        options = ("-o", "mountpoint=/", "-o", "canmount=noauto", "-o", f"{ZFS_MARK}={MARK}")
        return (
            plan_create_with_undo(
                "zfs", "snapshot", self._snapshot, undo=("zfs", "destroy", self._snapshot)
            ),
            plan_create_with_undo(
                *("zfs", "clone", *options, self._snapshot, self._copy),
                undo=("zfs", "destroy", self._copy),
            ),
        )

    def forget(self) -> tuple[Command, ...]:
        made = require_output("zfs", "get", "-Ho", "value", ZFS_MARK, self._copy, contains=MARK)
        there = require_output(
            "zfs", "list", "-Ho", "name", self._snapshot, contains=self._snapshot
        )
        return (
            # A recursive snapshot of the pool includes the clone.
            destructive_command("zfs", "destroy", "-r", self._copy, preconditions=[made]),
            destructive_command("zfs", "destroy", self._snapshot, preconditions=[there]),
        )

    def plan_reservation(self) -> Command:
        """Guests can fill the pool, and the root's reservation does not cover its clone."""
        return replace(command("zfs", "set", "reservation=256M", self._copy), may_fail=True)

    def mount(self) -> tuple[str, ...]:
        return ("-t", "zfs", "-o", "zfsutil", self._copy)

    def mount_new(self) -> tuple[str, ...]:
        return ("-t", "zfs", "-o", "zfsutil", self.dataset)

    def parameters(self, own: Sequence[str]) -> tuple[str, ...]:
        return tuple(f"root=ZFS={self._copy}" if each.startswith("root=") else each for each in own)

    def settle(self) -> tuple[str, ...]:
        return _render_removal(self)

    def reserve(self) -> tuple[str, ...]:
        return ()


@dataclass(frozen=True)
class BtrfsRoot:
    """A root on a btrfs subvolume. Its snapshot is a sibling, without nested subvolumes.

    `device` is any device of the file system.
    """

    device: str
    subvolume: str

    TOP = "/run/slipway/btrfs"

    @property
    def _copy(self) -> str:
        return f"{self.subvolume}{SNAPSHOT_NAME}"

    def keep(self) -> tuple[Command, ...]:
        copy = f"{self.TOP}/{self._copy}"
        return (
            *self._mount_top(),
            plan_create_with_undo(
                *("btrfs", "subvolume", "snapshot", f"{self.TOP}/{self.subvolume}", copy),
                undo=("btrfs", "subvolume", "delete", copy),
            ),
            command("umount", self.TOP),
        )

    def forget(self) -> tuple[Command, ...]:
        copy = f"{self.TOP}/{self._copy}"
        shown = require_output("btrfs", "subvolume", "show", copy, contains=f"Name: {self._copy}")
        return (
            *self._mount_top(),
            destructive_command("btrfs", "subvolume", "delete", copy, preconditions=[shown]),
            command("umount", self.TOP),
        )

    def mount(self) -> tuple[str, ...]:
        return ("-o", f"subvol={self._copy}", self.device)

    def mount_new(self) -> tuple[str, ...]:
        return ("-o", f"subvol={self.subvolume}", self.device)

    def parameters(self, own: Sequence[str]) -> tuple[str, ...]:
        old, new = f"subvol={self.subvolume}", f"subvol={self._copy}"
        return tuple(each.replace(old, new) if "rootflags=" in each else each for each in own)

    def settle(self) -> tuple[str, ...]:
        return _render_removal(self)

    def reserve(self) -> tuple[str, ...]:
        return ()

    def _mount_top(self) -> tuple[Command, ...]:
        return (
            command("mkdir", "-p", self.TOP),
            command(
                *("mount", "-o", "subvolid=5", self.device, self.TOP),
                undo=("umount", self.TOP),
            ),
        )


def _render_removal(root: RootVolume) -> tuple[str, ...]:
    """Ignore failures: a snapshot that is missing or cannot be deleted must not stop the boot."""
    return tuple(f"{each} || true" for each in root.forget())
