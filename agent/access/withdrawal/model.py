"""A withdrawal, its record, and what a node remembers about its accounts."""

from __future__ import annotations

import hashlib

from agent.cluster.store import registry
from agent.cluster.store.records import Record
from agent.core.model import LenientModel

# A login ends at this age, even if it is in use.
MAX_LOGIN_SECONDS = 24 * 3600


class Withdrawal(LenientModel):
    """The account's logins and tokens from before `time` are no longer valid.

    Attributes:
        deleted: When an account of this name was last deleted, or 0. Later withdrawals keep it.
    """

    user: str
    time: float
    reason: str
    deleted: float = 0


class AccountState(LenientModel):
    """The digest of an account's password, and why the account is blocked, if it is."""

    password: str = ""
    blocked: str = ""


class Memory(LenientModel):
    """What a node has last seen of its accounts.

    Attributes:
        groups: The members of each group.
        demotions: When each account last left a group that has a role.
        withdrawals: The latest one of each account on this node.
        unpublished: The accounts whose withdrawal the cluster does not have yet.
        deleted: The deleted accounts whose grants and shared TOTP secret may still exist.
        deleted_groups: The deleted groups whose grants have not been revoked yet.
    """

    accounts: dict[str, AccountState] = {}
    groups: dict[str, frozenset[str]] = {}
    demotions: dict[str, float] = {}
    withdrawals: dict[str, Withdrawal] = {}
    unpublished: frozenset[str] = frozenset()
    deleted: frozenset[str] = frozenset()
    deleted_groups: frozenset[str] = frozenset()


WITHDRAWALS = registry.WITHDRAWALS.with_codec(
    Withdrawal.model_validate_json, Withdrawal.model_dump_json
)


def find_record(user: str) -> Record[Withdrawal]:
    """Return an account's record. A record's name cannot contain every character of a user's."""
    return WITHDRAWALS[hashlib.sha256(user.encode()).hexdigest()[:32]]


def select_latest(*found: Withdrawal | None) -> Withdrawal | None:
    """Return the latest of the withdrawals that exist, with the latest deletion of any."""
    existing = [each for each in found if each]
    if not existing:
        return None
    latest = max(existing, key=lambda each: each.time)
    return latest.model_copy(update={"deleted": max(each.deleted for each in existing)})
