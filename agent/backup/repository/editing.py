"""Deletes, protects and annotates single backups in a repository."""

from __future__ import annotations

import shlex

from agent.backup import permissions
from agent.backup.model import BackupKind, select_backup
from agent.backup.repository import snapshots
from agent.backup.repository.restic import Restic
from agent.backup.repository.snapshots import PROTECTED_TAG, RepositoryBackup, format_tag
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan
from agent.core.progress import warn

# These changes need the repository alone, and a user waits for them.
WAIT_SECONDS = 20


def find_backup(
    restic: Restic, guest: str, time: str | None, kind: BackupKind | None = None
) -> RepositoryBackup:
    """Return one of the caller's backups, even a damaged one. Raises SlipwayError."""
    return select_backup(_list_own_backups(restic, guest, kind), guest, time)


def find_readable_backup(restic: Restic, guest: str, time: str | None) -> RepositoryBackup:
    """Return one of the caller's backups, by default the newest intact one.

    Raises SlipwayError, also if data has been removed from it.
    """
    counted: set[str] = set()
    while True:
        listed = _list_own_backups(restic, guest, None)
        intact = [each for each in listed if not each.is_damaged]
        backup = select_backup(listed if time else intact or listed, guest, time)
        if not backup.needs_count or backup.id in counted:
            break
        counted.add(backup.id)
        snapshots.list_counted_snapshots(restic, lambda each: each.id in counted)
    if backup.is_cut:
        raise SlipwayError(
            f"the backup {backup.time} of {guest} is damaged: data has been removed from it",
            hint=f"Choose another one with --time; see: slipway backup list --from {restic.name}",
            code=ErrorCode.CONFLICT,
        )
    for each in listed if time is None else [backup]:
        if each.is_damaged and each.time >= backup.time:
            warn(f"the backup {each.time} of {guest} is damaged; reading {backup.time}")
    return backup


def _list_own_backups(
    restic: Restic, guest: str, kind: BackupKind | None
) -> list[RepositoryBackup]:
    listed = snapshots.select_backups(snapshots.list_snapshots(restic), with_damaged=True)
    named = [each for each in listed if each.guest == guest and kind in (None, each.kind)]
    return permissions.select_own_backups(named)


def delete_backup(restic: Restic, backup: RepositoryBackup, *, dry_run: bool) -> Plan:
    """Delete a backup unless it is protected. Raises SlipwayError."""
    check_writable(restic)
    if backup.protected:
        raise SlipwayError(
            f"the backup {backup.time} of {backup.guest} is protected",
            hint=f"Run: slipway backup set {backup.guest} {backup.time} --from {restic.name} "
            "--no-protected",
            code=ErrorCode.CONFLICT,
        )
    if dry_run:
        return Plan(commands=(shlex.join(restic.argv("forget", backup.id)),))
    # Protecting it meanwhile changes its ID, so this cannot delete a protected backup.
    snapshots.delete_snapshots(restic, [backup.id], WAIT_SECONDS)
    return Plan()


def change_backup(
    restic: Restic, backup: RepositoryBackup, notes: str | None, protected: bool | None
) -> None:
    """Change a backup's notes or its protection; None keeps a value. Raises SlipwayError."""
    check_writable(restic)
    options = []
    if notes is not None and notes != backup.label.notes:
        options += [f"--add={format_tag('notes', notes)}"] if notes else []
        options += [f"--remove={format_tag('notes', backup.label.notes)}"]
    if protected is not None and protected != backup.protected:
        options.append(f"--{'add' if protected else 'remove'}={PROTECTED_TAG}")
    if not options:
        return
    result = restic.run("tag", *options, backup.id, wait=WAIT_SECONDS)
    # restic only warns if it could not change the snapshot.
    changed = find_backup(restic, backup.guest, backup.time, backup.kind)
    if notes not in (None, changed.label.notes) or protected not in (None, changed.protected):
        raise SlipwayError("the backup could not be changed", hint=result.stderr.strip() or None)


def check_writable(restic: Restic) -> None:
    """Raise SlipwayError for a repository that is append-only or read-only."""
    restic.check_writable()
    if restic.settings.append_only:
        raise SlipwayError(
            "it is append-only, so nodes cannot change or delete its data",
            where=f"repository {restic.name}",
            hint="Run restic on its server, as docs/backup-repositories.md describes.",
            code=ErrorCode.FORBIDDEN,
        )
