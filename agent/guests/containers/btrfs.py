"""Container disks as btrfs subvolumes, limited by a quota."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from agent.core.command_plan import Command, command, destructive_command, plan_create_with_undo
from agent.core.preconditions import Precondition, require_absent, require_output
from agent.guests.containers.meters import plan_metered_copy
from agent.guests.containers.model import temporary_snapshot_name
from agent.node.storage import Directory


@dataclass(frozen=True)
class BtrfsVolumes:
    """The subvolumes container-NAME and container-NAME.SNAPSHOT in a directory.

    `quota` says whether quotas are already enabled on the file system.
    """

    storage: Directory
    quota: bool
    copies_live = True

    def rootfs(self, name: str) -> str:
        """Return the value for lxc.rootfs.path."""
        return f"dir:{self.path(name)}"

    def path(self, name: str) -> Path:
        """Return the subvolume's directory."""
        return self.storage.path / f"container-{name}"

    def disk(self, name: str) -> str:
        """Return the subvolume's path."""
        return str(self.path(name))

    def create(self, name: str, size: int) -> tuple[Command, ...]:
        """Create a subvolume with a limit of `size` bytes."""
        path = self.path(name)
        made = plan_create_with_undo("btrfs", "subvolume", "create", path, undo=_delete(path))
        return (made, *self._limit(name, size))

    def limit(self, _name: str, _size: int) -> tuple[Command, ...]:
        """Do nothing: `create` has set the limit."""
        return ()

    def grow(self, name: str, size: int) -> tuple[Command, ...]:
        """Raise the limit."""
        return self._limit(name, size)

    def grow_filesystem(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: only the limit restricts a subvolume."""
        return ()

    def rename(self, name: str, new: str, snapshots: Sequence[str]) -> tuple[Command, ...]:
        """Rename the snapshots, and then the subvolume."""
        ends = (*(f".{label}" for label in snapshots), "")
        pairs = ((self.path(name + end), self.path(new + end)) for end in ends)
        return tuple(plan_create_with_undo(*_rename(a, b), undo=_rename(b, a)) for a, b in pairs)

    def open(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: the files are always accessible."""
        return ()

    def close(self, _name: str) -> tuple[Command, ...]:
        """Do nothing: nothing was mounted."""
        return ()

    def snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Take a read-only snapshot."""
        return (_snapshot(self.path(name), self.path(f"{name}.{label}"), "-r"),)

    def remove_snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Delete a snapshot."""
        return (command(*_delete(self.path(f"{name}.{label}"))),)

    def rollback(
        self, name: str, label: str, _newer: tuple[str, ...], size: int
    ) -> tuple[Command, ...]:
        """Replace the subvolume with a snapshot of the snapshot. All snapshots are kept."""
        path, aside = self.path(name), self.path(f"{name}+old")
        return (
            plan_create_with_undo(*_rename(path, aside), undo=_rename(aside, path)),
            _snapshot(self.path(f"{name}.{label}"), path),
            *self._limit(name, size),
            *self.forget_aside(name),
        )

    def bring_back(self, name: str) -> tuple[Command, ...]:
        """Restore the disk that an interrupted rollback has renamed."""
        return (command(*_rename(self.path(f"{name}+old"), self.path(name))),)

    def forget_aside(self, name: str) -> tuple[Command, ...]:
        """Delete the disk that a rollback has replaced, if the new disk exists."""
        there = require_output(
            *self.question(name), says="", otherwise="the new disk does not exist"
        )
        gone = destructive_command(*_delete(self.path(f"{name}+old")), proofs=[there])
        return (replace(gone, final=True),)

    def question(self, name: str) -> tuple[str, ...]:
        """Return the command line that describes the subvolume, including its UUID."""
        return ("btrfs", "subvolume", "show", str(self.path(name)))

    def linked_clone(self, source: str, name: str, size: int) -> tuple[Command, ...]:
        """Take a writable snapshot, which does not depend on the source."""
        return (_snapshot(self.path(source), self.path(name)), *self._limit(name, size))

    def full_clone(self, source: str, name: str, size: int) -> tuple[Command, ...]:
        """Copy all files from a temporary snapshot."""
        temporary = self.path(temporary_snapshot_name(source, name))
        return (
            replace(destructive_command(*_delete(temporary), proofs=()), may_fail=True),
            _snapshot(self.path(source), temporary, "-r"),
            *self.create(name, size),
            plan_metered_copy(
                "cp", "--archive", "--reflink=never", f"{temporary}/.", self.path(name)
            ),
            destructive_command(
                *_delete(temporary), proofs=[require_output(*self.question(name), says="")]
            ),
        )

    def remove(
        self, name: str, snapshots: tuple[str, ...], proofs: Sequence[Precondition]
    ) -> tuple[Command, ...]:
        """Delete the disk and its snapshots. `proofs` verify that it is the right disk."""
        paths = [self.path(name)] + [self.path(f"{name}.{label}") for label in snapshots]
        return (destructive_command("btrfs", "subvolume", "delete", *paths, proofs=proofs),)

    def _limit(self, name: str, size: int) -> tuple[Command, ...]:
        # Simple quotas are cheap. They charge shared data to the subvolume that wrote it first.
        enable = command("btrfs", "quota", "enable", "--simple", self.storage.path)
        limit = command("btrfs", "qgroup", "limit", str(size), self.path(name))
        return (limit,) if self.quota else (enable, limit)


def _snapshot(source: Path, target: Path, *options: str) -> Command:
    argv = ("btrfs", "subvolume", "snapshot", *options)
    # If the target is an existing directory, btrfs would create the snapshot inside it.
    free = require_absent("stat", target, otherwise="a disk of this name already exists")
    return replace(
        plan_create_with_undo(*argv, source, target, undo=_delete(target)), proofs=(free,)
    )


def _rename(old: Path, new: Path) -> tuple[str, ...]:
    # This fails if the new name exists, instead of moving into that directory.
    return ("mv", "--no-target-directory", str(old), str(new))


def _delete(path: Path) -> tuple[str, ...]:
    return ("btrfs", "subvolume", "delete", str(path))
