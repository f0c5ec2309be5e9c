"""Volumes as btrfs subvolumes, limited by a quota."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from typing import Self

from agent.core.command_plan import Command, command, destructive_command, plan_create_with_undo
from agent.core.file_calls import query_status
from agent.core.preconditions import require_absent, require_output
from agent.core.process import run
from agent.storage.space import Space, measure_folder
from agent.storage.volumes.file_systems import (
    PREFIX,
    FileSystemVolume,
    SiblingSnapshots,
    Snapshots,
    parse_snapshots,
    plan_delete_leftover,
    temporary_snapshot_name,
)
from agent.storage.volumes.meters import plan_metered_copy
from agent.storage.volumes.model import Commands, Volume


@dataclass(frozen=True, kw_only=True)
class BtrfsFileSystem(SiblingSnapshots):
    """The subvolume at `path`. `has_quotas` says whether its file system has them enabled."""

    has_quotas: bool = False

    @property
    def location(self) -> str:
        return str(self.path)

    @property
    def description(self) -> str:
        return "a btrfs subvolume"

    @property
    def identity_argv(self) -> tuple[str, ...]:
        return "btrfs", "subvolume", "show", self.location

    def exists(self) -> bool:
        return self.path.exists()

    def read_identity(self) -> str:
        # Most of the output changes with each write.
        output = super().read_identity()
        return own[0] if (own := re.search(r"Name: \S+ UUID: \S+", output)) else output

    def list_snapshots(self) -> tuple[str, ...]:
        return tuple(label for _, label in self._find_snapshots(self.name))

    def list_storage_snapshots(self) -> Snapshots:
        return self._find_snapshots("*")

    def list_nested(self) -> tuple[str, ...]:
        """Return the subvolumes inside it, which a snapshot has only as empty directories."""
        lines = run(["btrfs", "subvolume", "list", "-o", self.path], check=False).stdout
        paths = (line.partition(f"{self.path.name}/")[2] for line in lines.splitlines())
        return tuple(f"/{path}" for path in paths if path)

    def measure_space(self) -> Space | None:
        return measure_folder(self.path.parent)

    def plan_allocate(self, size: int) -> Commands:
        argv = ("btrfs", "subvolume", "create", self.path)
        return plan_create_with_undo(*argv, undo=self._delete_argv()), *self.plan_extend(size)

    def plan_extend(self, size: int) -> Commands:
        # Simple quotas are cheap. They charge shared data to the subvolume that wrote it first.
        enable = command("btrfs", "quota", "enable", "--simple", self.path.parent)
        limit = command("btrfs", "qgroup", "limit", str(size), self.path)
        return (limit,) if self.has_quotas else (enable, limit)

    def plan_snapshot(self, label: str) -> Commands:
        return (self._sibling(f".{label}")._plan_clone(self, "-r"),)

    def plan_link(self, base: Volume, size: int) -> Commands:
        """The clone does not depend on its base."""
        return self._plan_clone(base), *self.plan_extend(size)

    def plan_copy(self, base: FileSystemVolume, size: int) -> Commands:
        moment = self._named(temporary_snapshot_name(base.name, self.name))
        exists = require_output(*self.identity_argv, contains="")
        return (
            plan_delete_leftover(*moment._delete_argv()),
            moment._plan_clone(base, "-r"),
            *self.plan_allocate(size),
            plan_metered_copy("cp", "--archive", "--reflink=never", f"{moment.path}/.", self.path),
            destructive_command(*moment._delete_argv(), preconditions=[exists]),
        )

    def _find_snapshots(self, pattern: str) -> Snapshots:
        paths = self.path.parent.glob(f"{PREFIX}{pattern}.*")
        return parse_snapshots(x.name for x in sorted(paths, key=lambda x: x.stat().st_ctime))

    def _named(self, name: str) -> Self:
        return replace(self, name=name, path=self.path.with_name(PREFIX + name))

    def _sibling(self, ending: str) -> Self:
        return self._named(self.name + ending)

    def _plan_clone(self, base: Volume, *options: str) -> Command:
        argv = ("btrfs", "subvolume", "snapshot", *options, base.source.path, self.location)
        # If the target is an existing directory, btrfs would create the snapshot inside it.
        status = query_status(self.path, "%n")
        free = require_absent(status, otherwise="a disk of this name already exists")
        return replace(
            plan_create_with_undo(*argv, undo=self._delete_argv()), preconditions=(free,)
        )

    def _rename_argv(self, new: Self) -> tuple[str, ...]:
        return "mv", "--no-target-directory", self.location, new.location

    def _delete_argv(self, *others: Self) -> tuple[str, ...]:
        return "btrfs", "subvolume", "delete", *(each.location for each in (self, *others))
