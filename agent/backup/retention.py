"""Applies retention to the backups in a directory. A repository's maintenance applies its own."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from agent.backup import labels, permissions, plan
from agent.backup.holding import lock_folder_retention
from agent.backup.model import Backup, BackupKind, Retention, is_backup_of, list_backups
from agent.core.cancellation import uninterruptible
from agent.core.command_plan import Command, run_plan
from agent.core.progress import report_output
from agent.node.guest_lock import GuestBusy
from agent.ownership.identity import identify
from agent.ownership.keys import make_guest_key


def delete_expired(name: str, kind: BackupKind, place: Path, retention: Retention) -> None:
    """Delete the backups that a guest's new one has displaced, and report each."""
    if retention.keep is None:
        return
    # During a hold, the next backup catches up.
    with suppress(GuestBusy), lock_folder_retention(name, "retention", 0), uninterruptible():
        own = _list_own(name, kind, place, retention)
        for backup in retention.select_expired([x for x in own if x.owner == own[-1].owner]):
            run_plan(plan.plan_delete_backup(backup))
            report_output(f"deleted the expired backup {backup.time} of {name}")


def plan_delete_expired(
    name: str, kind: BackupKind, place: Path, retention: Retention
) -> Sequence[Command]:
    """Return what `delete_expired` would run after one more backup."""
    if retention.keep is None:
        return ()
    guest = identify(make_guest_key(kind, name))
    own = [x for x in _list_own(name, kind, place, retention) if is_backup_of(x, guest)]
    return [y for x in retention.select_expired(own, added=1) for y in plan.plan_delete_backup(x)]


def _list_own(name: str, kind: BackupKind, place: Path, retention: Retention) -> list[Backup]:
    # A pool's user can give a new container the name and the MAC address of a deleted one.
    permitted = filter(permissions.is_own_backup, list_backups(place, kind, name))
    return [x for x in permitted if labels.read_label(x.path).job == retention.job]
