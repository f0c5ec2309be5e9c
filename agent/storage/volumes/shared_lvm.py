"""Volumes in a volume group that all nodes share."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

from agent.core.command_plan import (
    THIS_RUN,
    Command,
    destructive_command,
    plan_create_with_undo,
    run_plan,
)
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.preconditions import require_output
from agent.core.progress import warn
from agent.storage import activation
from agent.storage.locks.cluster import lock_volume_group
from agent.storage.model import SharedGroup, SharedLvm
from agent.storage.volumes.lvm import LvmVolume
from agent.storage.volumes.model import Commands, VolumeInfo


@dataclass(frozen=True, kw_only=True)
class SharedLvmVolume(LvmVolume):
    """A thick logical volume on a shared LUN or a mirror.

    Only the commands that change the group's metadata hold its lock; zeroing does not.
    """

    luns: SharedGroup

    def inspect(self) -> VolumeInfo | None:
        try:
            seen = super().inspect()
        except CommandFailed as error:
            is_missing = f'Volume group "{self.group}" not found' in error.output
            if not is_missing or not isinstance(self.luns, SharedLvm):
                raise
            devices = " ".join(self.luns.lun_paths)
            raise SlipwayError(
                f"the LUNs of the storage {self.storage} have no volume group {self.group}",
                hint="Check their paths with `multipath -ll`. If the LUNs are new, run on one "
                f"node: vgcreate --setautoactivation n {self.group} {devices}",
                code=ErrorCode.UNAVAILABLE,
            ) from error
        if seen is None:
            return None
        return replace(seen, unzeroed=activation.read_unzeroed_offset(self.luns, self.name))

    def plan_open(self) -> Commands:
        return (activation.plan_activate(self.luns, self.name),)

    def plan_allocate(self, size: int) -> Commands:
        mine = require_output(*self._report_argv("lv_tags"), contains=THIS_RUN)
        inactive = ("--activate", "n", "--zero", "n", "--setautoactivation", "n")
        options = ("--name", self.name, "--addtag", THIS_RUN, "--size", f"{self.round_size(size)}b")
        create = plan_create_with_undo(
            *self._lvm_argv("lvcreate", *options, *inactive, self.group),
            undo=self._lvm_argv("lvremove", "--yes", self._full_name),
            mine=mine,
        )
        locked = replace(create, guard=self._call_locked, undo_call=self._undo_creation)
        return locked, *self.plan_open(), self._plan_zero(0, mine)

    def plan_delete(self, seen: VolumeInfo) -> Commands:
        delete = destructive_command(
            *self._lvm_argv("lvremove", "--yes", self._full_name),
            preconditions=[self._require_unchanged(seen)],
        )
        return (self._plan_locked(delete),)

    def plan_grow(self, seen: VolumeInfo, size: int) -> Commands:
        """A tag marks the new space until it is zeroed, so that a later resize can finish that."""
        offset = seen.size if seen.unzeroed is None else seen.unzeroed
        tag = (f"{activation.UNZEROED_TAG}{offset}", self._full_name)
        untag = Command(self._lvm_argv("lvchange", "--deltag", *tag))
        sizes = (*self._report_argv("lv_size"), "--units", "b", "--nosuffix", "--nameprefixes")
        same = require_output(*sizes, contains=f"'{seen.size}'")
        extend = self._plan_extend(seen, size)
        changes = [extend] if size > seen.size else []
        if seen.unzeroed is None:
            mark = Command(self._lvm_argv("lvchange", "--addtag", *tag), preconditions=(same,))
            changes = [mark, replace(extend, undo=untag.argv, mine=same)]
        return (
            activation.plan_activate(self.luns, self.name, for_resize=True),
            *map(self._plan_locked, changes),
            self._plan_zero(offset, self._require_unchanged(seen)),
            self._plan_locked(untag),
        )

    def plan_rename(self, name: str) -> Command:
        """Rename the volume, which is not in use."""
        rename, back = (
            self._plan_locked(Command(self._lvm_argv("lvrename", self.group, *names)))
            for names in ((self.name, name), (name, self.name))
        )
        return replace(rename, makes=True, undo_call=back.call)

    def _plan_locked(self, step: Command) -> Command:
        """Check the step's preconditions again under the lock, and undo its failure there."""
        return replace(step, undo=(), call=partial(self._call_locked, partial(run_plan, [step])))

    def _call_locked(self, call: Callable[[], object]) -> object:
        with lock_volume_group(self.group):
            return call()

    def _undo_creation(self) -> None:
        try:
            run_plan(self.plan_delete_if_exists())
        except SlipwayError as error:
            warn(f"the new volume {self} could not be deleted again: {error}")

    def _lvm_argv(self, program: str, *arguments: str) -> tuple[str, ...]:
        return self.luns.lvm_argv(program, *arguments)
