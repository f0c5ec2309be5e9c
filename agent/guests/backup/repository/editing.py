"""Deletes, protects and annotates single backups in a repository."""

from __future__ import annotations

import shlex

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan
from agent.guests.backup import permissions
from agent.guests.backup.model import BackupKind, select_backup
from agent.guests.backup.repository import snapshots
from agent.guests.backup.repository.restic import Restic
from agent.guests.backup.repository.snapshots import PROTECTED_TAG, RepositoryBackup, format_tag

# These changes need the repository alone, and a user waits for them.
WAIT_SECONDS = 20


def find_backup(
    restic: Restic, guest: str, time: str | None, kind: BackupKind | None = None
) -> RepositoryBackup:
    """Return one of the caller's backups, by default the newest. Raises SlipwayError."""
    listed = snapshots.list_repository_backups(restic)
    named = [each for each in listed if each.guest == guest and kind in (None, each.kind)]
    return select_backup(permissions.select_own_backups(named), guest, time)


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
    """Raise SlipwayError for an append-only repository."""
    if restic.settings.append_only:
        raise SlipwayError(
            "it is append-only, so nodes cannot change or delete its data",
            where=f"repository {restic.name}",
            hint="Run restic on its server, as docs/backup-repositories.md describes.",
            code=ErrorCode.FORBIDDEN,
        )
