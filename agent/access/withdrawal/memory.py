"""Compares this node's accounts with what it remembers, and keeps the withdrawals.

Accounts are changed with Debian's tools, so a withdrawal is detected after the fact.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from pathlib import Path

from pydantic import ValidationError

from agent.access.sign_in.query import locate
from agent.access.withdrawal import local_accounts
from agent.access.withdrawal.local_accounts import LocalAccount
from agent.access.withdrawal.model import AccountState, Memory, Withdrawal
from agent.core.errors import SlipwayError
from agent.core.file_cache import cached_until_changed
from agent.core.files import write_atomically

MEMORY_PATH = "/var/lib/slipway/accounts/memory.json"
# userdel's hook creates a file here, because the name may be in use again before the comparison.
DELETED_PATH = "/var/lib/slipway/accounts/deleted"
WAS_DELETED, EXPIRED = "was deleted", "expired"


def read_memory() -> Memory:
    """Return what this node remembers. Raises OSError."""
    return _parse_memory(locate(MEMORY_PATH))


def save_memory(memory: Memory) -> None:
    """Save what this node remembers. Raises OSError."""
    if memory != read_memory():
        write_atomically(locate(MEMORY_PATH), memory.model_dump_json(), mode=0o600)


def note_withdrawals(node: str) -> Memory:
    """Save the changes of the accounts since the last call. Raises SlipwayError or OSError."""
    notes, before = list(locate(DELETED_PATH).glob("*")), read_memory()
    now, accounts = time.time(), local_accounts.read_local_accounts()
    if "root" not in accounts:
        raise SlipwayError("the account root is missing", where=str(local_accounts.SHADOW))
    # A login with the new password may have happened since.
    changed = min(local_accounts.SHADOW.stat().st_mtime, now)
    states = {name: _describe_state(each, now) for name, each in accounts.items()}
    events = dict(_compare(before.accounts, states)) | {x.name: WAS_DELETED for x in notes}
    new = {
        user: Withdrawal(
            user=user,
            time=now if event == EXPIRED else changed,
            reason=f"the account {event} on {node}",
        )
        for user, event in events.items()
    }
    memory = Memory(
        accounts=states,
        withdrawals=before.withdrawals | new,
        unpublished=before.unpublished | set(new),
        deleted=before.deleted | {user for user, x in events.items() if x == WAS_DELETED},
    )
    save_memory(memory)
    for note in notes:
        note.unlink()
    return memory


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
