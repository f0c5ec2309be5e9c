"""Compares this node's accounts with what it remembers, and keeps the withdrawals.

Accounts are changed with Debian's tools, so a withdrawal is detected after the fact.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Set
from pathlib import Path

from pydantic import ValidationError

from agent.access.identity import list_groups_with_roles
from agent.access.sign_in.query import locate
from agent.access.sign_in.second_factors import files as second_factors
from agent.access.withdrawal import local_accounts
from agent.access.withdrawal.local_accounts import LocalAccount
from agent.access.withdrawal.model import AccountState, Memory, Withdrawal
from agent.core.errors import SlipwayError
from agent.core.file_cache import cached_until_changed
from agent.core.files import write_atomically

MEMORY_PATH = "/var/lib/slipway/accounts/memory.json"
# The hooks of userdel and groupdel create files here, because a name may be in use again before
# the comparison.
DELETED_PATH = "/var/lib/slipway/accounts/deleted"
DELETED_GROUPS_PATH = "/var/lib/slipway/accounts/deleted-groups"
WAS_DELETED, EXPIRED = "was deleted", "expired"


def read_memory() -> Memory:
    """Return what this node remembers. Raises OSError."""
    return _parse_memory(locate(MEMORY_PATH))


def save_memory(memory: Memory) -> None:
    """Save what this node remembers. Raises OSError."""
    if memory != read_memory():
        write_atomically(locate(MEMORY_PATH), memory.model_dump_json())


def note_withdrawals(node: str) -> Memory:
    """Save the changes of the accounts and groups since the last call.

    This node's TOTP secret of a deleted account is deleted. Raises SlipwayError or OSError.
    """
    users, groups = (list(locate(x).glob("*")) for x in (DELETED_PATH, DELETED_GROUPS_PATH))
    memory = _note_accounts(read_memory(), {note.name for note in users}, node)
    memory = _note_groups(memory, {note.name for note in groups})
    save_memory(memory)
    for note in (*users, *groups):
        note.unlink()
    return memory


def _note_accounts(before: Memory, noted: Set[str], node: str) -> Memory:
    now, accounts = time.time(), local_accounts.read_local_accounts()
    if "root" not in accounts:
        raise SlipwayError("the account root is missing", where=str(local_accounts.SHADOW))
    changed = _read_change_time(local_accounts.SHADOW)
    states = {name: _describe_state(each, now) for name, each in accounts.items()}
    events = dict(_compare(before.accounts, states)) | dict.fromkeys(noted, WAS_DELETED)
    earlier = {user: each.deleted for user, each in before.withdrawals.items()}
    new = {
        user: Withdrawal(
            user=user,
            time=now if event == EXPIRED else changed,
            reason=f"the account {event} on {node}",
            deleted=changed if event == WAS_DELETED else earlier.get(user, 0),
        )
        for user, event in events.items()
    }
    deleted = {user for user, event in events.items() if event == WAS_DELETED}
    # This happens only once, because a new account may be enrolled before there is quorum.
    for user in deleted:
        second_factors.delete_own_secret(user)
    return before.model_copy(
        update={
            "accounts": states,
            "withdrawals": before.withdrawals | new,
            "unpublished": before.unpublished | set(new),
            "deleted": before.deleted | deleted,
        }
    )


def _note_groups(before: Memory, noted: Set[str]) -> Memory:
    groups = local_accounts.read_local_groups()
    if "root" not in groups:
        raise SlipwayError("the group root is missing", where=str(local_accounts.GROUP))
    # userdel's hook names the account's own group even if it never had one.
    deleted = {name for name in before.groups if name in noted or name not in groups}
    left = [
        (name, user)
        for name, members in before.groups.items()
        for user in (members if name in deleted else members - groups[name])
    ]
    demoted = (user for name, user in left if name in list_groups_with_roles())
    demotions = dict.fromkeys(demoted, _read_change_time(local_accounts.GROUP))
    return before.model_copy(
        update={
            "groups": groups,
            "demotions": before.demotions | demotions,
            "deleted_groups": before.deleted_groups | deleted,
        }
    )


def _read_change_time(path: Path) -> float:
    """A login may have followed the change. A file that was copied back has an old mtime."""
    return min(path.stat().st_ctime, time.time())


def _describe_state(account: LocalAccount, now: float) -> AccountState:
    locked = "was locked" if account.is_locked else ""
    blocked = EXPIRED if account.is_expired(now) else locked
    return AccountState(password=account.password, blocked=blocked)


def _compare(
    before: Mapping[str, AccountState], after: Mapping[str, AccountState]
) -> Iterator[tuple[str, str]]:
    """An account's first password withdraws nothing."""
    for user, old in before.items():
        if (new := after.get(user)) is None:
            yield user, WAS_DELETED
        elif new.blocked and new.blocked != old.blocked:
            yield user, new.blocked
        elif old.password and new.password != old.password:
            yield user, "got a new password"


@cached_until_changed
def _parse_memory(path: Path) -> Memory:
    try:
        return Memory.model_validate_json(path.read_bytes())
    except (FileNotFoundError, ValidationError):
        return Memory()
