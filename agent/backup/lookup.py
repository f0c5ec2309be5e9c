"""Finds an existing guest's backups, also those that were made under its former names."""

from __future__ import annotations

from collections.abc import Sequence

from agent.backup.folders import resolve_backup_target
from agent.backup.model import NamedBackup, is_backup_of, list_all_backups
from agent.backup.repository import access, snapshots
from agent.cluster.snapshot import ClusterSnapshot
from agent.ownership.identity import GuestId


def find_own_backup(
    target: str, guest: GuestId, time: str | None, cluster: ClusterSnapshot
) -> NamedBackup | None:
    """Return the guest's backup from `time`, or else its newest, even a damaged one."""
    backups: Sequence[NamedBackup]
    if access.is_repository(target, cluster):
        found = snapshots.list_snapshots(access.open_repository(target, cluster))
        backups = snapshots.select_backups(found, with_damaged=True)
    else:
        backups = list_all_backups(resolve_backup_target(target))
    own = [x for x in backups if is_backup_of(x, guest) and time in (None, x.time)]
    # Of two from the same second, that under the present name is the later one.
    return max(own, key=lambda each: (each.time, each.guest == guest.name)) if own else None
