"""The passwords, locks, expiry dates and groups of this node's own accounts."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from agent.core.file_cache import cached_until_changed

SHADOW = Path("/etc/shadow")
GROUP = Path("/etc/group")
DAY = 86400


@dataclass(frozen=True)
class LocalAccount:
    """An entry of /etc/shadow.

    Attributes:
        password: A digest of the salted hash; empty if the account has no password.
        is_locked: It has a password, which is locked.
        expires: The time at which it expires; None if it never does.
    """

    password: str
    is_locked: bool
    expires: int | None

    def is_expired(self, now: float) -> bool:
        """Return whether the account has expired."""
        return self.expires is not None and now >= self.expires


def read_local_accounts() -> Mapping[str, LocalAccount]:
    """Return the accounts by name. Raises OSError."""
    return _parse_shadow(SHADOW)


def read_local_groups() -> dict[str, frozenset[str]]:
    """Return the members of each group. Raises OSError."""
    rows = (line.split(":") for line in GROUP.read_text(errors="replace").splitlines())
    return {row[0]: frozenset(filter(None, row[3].split(","))) for row in rows if len(row) > 3}


@cached_until_changed
def _parse_shadow(shadow: Path) -> Mapping[str, LocalAccount]:
    rows = (line.split(":") for line in shadow.read_text(errors="replace").splitlines())
    return {row[0]: _parse_account(row[1], row[7]) for row in rows if len(row) > 7}


def _parse_account(password: str, expiry_day: str) -> LocalAccount:
    hashed = password.lstrip("!*")
    return LocalAccount(
        password=hashed and hashlib.sha256(hashed.encode()).hexdigest(),
        is_locked=bool(hashed) and hashed != password,
        expires=int(expiry_day) * DAY if expiry_day.isdecimal() else None,
    )
