"""Decides which backups belong to a caller who has roles only on pools or guests.

A name proves nothing, because another user can give a deleted guest's name to a new guest.
"""

from __future__ import annotations

from dataclasses import replace
from time import gmtime, strftime
from typing import Any, TypeVar

from agent.access.former_pools import read_deletion_time
from agent.access.references import read_definition
from agent.access.rights import read_rights
from agent.access.scopes import CreationScope
from agent.backup.labels import BackupLabel, read_label
from agent.backup.model import TIME_FORMAT, Backup
from agent.backup.repository.snapshots import RepositoryBackup
from agent.core.caller import Caller, Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.identity import qualify
from agent.ownership.identity import parse_identity
from agent.ownership.keys import make_guest_key, parse_guest_key

AnyBackup = TypeVar("AnyBackup", Backup, RepositoryBackup)


class RestoreScope(CreationScope):
    """A restore into a pool. The operation must also call `select_own_backups`."""

    def admit(self, role: Role, request: Any, caller: Caller) -> Caller:
        """Require the role on the pool."""
        named = request.model_copy(update={"name": request.name or request.guest})
        return super().admit(role, named, caller)


def find_pool(label: BackupLabel, time: str) -> str | None:
    """Return the pool of a backup from that time; "" without one, and None if it was deleted."""
    deleted = label.pool and read_deletion_time(label.pool)
    return None if deleted and time <= strftime(TIME_FORMAT, gmtime(deleted)) else label.pool


def role_for_backup(caller: Caller, key: str, pool: str | None, owner: str) -> Role:
    """Return the role that grants give a caller on a backup; see `find_pool` and `Backup.owner`.

    A backup belongs to the pool that its guest was in, and to that guest while it exists.
    """
    rights, limited = read_rights(), replace(caller, role=Role.ANYONE)
    role, on_guest = rights.role_for_pool(limited, pool or ""), rights.granted_role(limited, key)
    # Unlike a UUID, the MAC address that identifies an older container can be chosen.
    is_traceable = ":" not in owner or pool == rights.pool_of(key)
    is_same = (
        on_guest > role
        and is_traceable
        and owner
        and qualify(owner, parse_guest_key(key)[1]) == _read_owner(key)
    )
    return on_guest if is_same else role


def _read_owner(key: str) -> str:
    return parse_identity(key, text) if (text := read_definition(key)) else ""


def is_own_backup(backup: Backup | RepositoryBackup) -> bool:
    """Return whether the caller of the running operation may restore or delete a backup."""
    caller, key = current_caller(), make_guest_key(backup.kind, backup.guest)
    if not caller.is_delegated:
        return True
    label = read_label(backup.path) if isinstance(backup, Backup) else backup.label
    pool = find_pool(label, backup.time)
    return role_for_backup(caller, key, pool, backup.owner) >= Role.ADMINISTRATOR


def select_own_backups(backups: list[AnyBackup]) -> list[AnyBackup]:
    """Return the backups that the caller may restore or delete.

    Raises SlipwayError for a limited caller who has none, whether or not any exist.
    """
    caller, own = current_caller(), [each for each in backups if is_own_backup(each)]
    if caller.is_delegated and not own:
        raise SlipwayError(
            f"{caller.name} has the role administrator on no backup of this guest",
            hint="To see your permissions, run: slipway acl show",
            code=ErrorCode.FORBIDDEN,
        )
    return own
