"""Backs up guests to a repository, and restores them. The maintenance applies retention."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from agent.backup import executor, labels
from agent.backup.model import BackupKind
from agent.backup.repository.restic import Restic
from agent.backup.repository.snapshots import RepositoryBackup
from agent.backup.transfer.mounts import mount_backup, requiring_fuse
from agent.backup.transfer.restoring import plan_vm_restore
from agent.core.command_plan import Command, run_plan
from agent.core.lock import file_lock
from agent.core.operation import Plan, apply_plan
from agent.definitions.keys import make_guest_key
from agent.node.guest_lock import lock_guest


def back_up_guests(
    names: Sequence[str], restic: Restic, notes: Mapping[str, str], *, lock: Path = executor.LOCK
) -> tuple[str, ...]:
    """Back up the guests one after the other, and return a message for each failure."""

    def back_up(name: str, kind: BackupKind) -> None:
        with lock_guest(name, "backup"):
            run_plan(_plan(name, kind, restic, notes.get(name, "")))

    with file_lock(lock, executor.report_busy):
        return executor.try_each_guest(names, back_up)


def plan_backups(names: Sequence[str], restic: Restic) -> tuple[Plan, tuple[str, ...]]:
    """Return the dry run of `back_up_guests`, and a message for each guest that would fail."""
    commands: list[Command] = []
    failed = executor.try_each_guest(
        names, lambda name, kind: commands.extend(_plan(name, kind, restic, ""))
    )
    return apply_plan(commands, dry_run=True), failed


def _plan(name: str, kind: BackupKind, restic: Restic, notes: str) -> tuple[Command, ...]:
    with requiring_fuse():
        from agent.backup.transfer import saving
    planner = saving.plan_vm_backup if kind == "vm" else saving.plan_container_backup
    return planner(name, restic, labels.make_label(make_guest_key(kind, name), notes))


def restore_guest(
    restic: Restic,
    backup: RepositoryBackup,
    name: str,
    storage: str | None = None,
    *,
    dry_run: bool = False,
    number: int | None = None,
    pool: str | None = None,
    changes: executor.RestoreChanges = executor.RestoreChanges(),
) -> Plan:
    """Restore a backup as `name`; see `agent.backup.executor.restore_guest`."""
    planner = partial(
        plan_vm_restore, disk_storages=changes.disk_storages, volume_prefix=changes.volume_prefix
    )
    with mount_backup(restic, backup) as mounted:
        return executor.restore_backup(
            mounted,
            name,
            storage,
            planner,
            dry_run=dry_run,
            number=number,
            pool=pool,
            changes=changes,
        )
