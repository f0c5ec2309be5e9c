"""Keeps retention away from a backup for which a guest is about to be deleted."""

from __future__ import annotations

from contextlib import AbstractContextManager

from agent.backup.repository import access
from agent.backup.transfer.mounts import mount_repository
from agent.node.guest_lock import lock_guest


def hold_backups(target: str, guest: str) -> AbstractContextManager[object]:
    """Suspend the retention of a guest's backups during the block. Raises SlipwayError."""
    if access.is_repository(target):
        return mount_repository(access.open_repository(target))
    return lock_folder_retention(guest, "restore")


def lock_folder_retention(
    guest: str, operation: str, timeout: float | None = None
) -> AbstractContextManager[None]:
    """In a directory, only the guest's own node applies retention, so a local lock is enough."""
    return lock_guest(f"{guest}/backups", operation, timeout=timeout)
