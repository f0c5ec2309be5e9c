"""Backs up guests to a repository. The maintenance applies retention."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

from agent.backup import executor, labels
from agent.backup.model import BackupKind, Retention
from agent.backup.repository.restic import Restic
from agent.backup.transfer.mounts import requiring_fuse
from agent.core.command_plan import Command, run_plan
from agent.core.lock import file_lock
from agent.core.operation import Plan, apply_plan
from agent.node.guest_lock import lock_guest
from agent.ownership.keys import make_guest_key


def back_up_guests(
    names: Sequence[str],
    restic: Restic,
    notes: Mapping[str, str],
    retention: Retention,
    *,
    lock: Path = executor.LOCK,
) -> tuple[str, ...]:
    """Back up the guests one after the other, and return a message for each failure."""

    def back_up(name: str, kind: BackupKind) -> None:
        with lock_guest(name, "backup"):
            run_plan(_plan(name, kind, restic, notes.get(name, ""), retention))

    with file_lock(lock, executor.report_busy):
        return executor.try_each_guest(names, back_up)


def plan_backups(
    names: Sequence[str], restic: Restic, retention: Retention
) -> tuple[Plan, tuple[str, ...]]:
    """Return the dry run of `back_up_guests`, and a message for each guest that would fail."""
    commands: list[Command] = []
    failed = executor.try_each_guest(
        names, lambda name, kind: commands.extend(_plan(name, kind, restic, "", retention))
    )
    return apply_plan(commands, dry_run=True), failed


def _plan(
    name: str, kind: BackupKind, restic: Restic, notes: str, retention: Retention
) -> tuple[Command, ...]:
    with requiring_fuse():
        from agent.backup.transfer import saving
    planner = saving.plan_vm_backup if kind == "vm" else saving.plan_container_backup
    return planner(name, restic, labels.make_label(make_guest_key(kind, name), notes, retention))
