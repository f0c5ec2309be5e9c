"""Looks accounts up in workers, so that a silent directory server cannot stall the server."""

from __future__ import annotations

import asyncio
import math
import time
from dataclasses import dataclass, field
from http import HTTPStatus
from pathlib import Path

from agent.access.identity import identify_account
from agent.access.rights import read_rights
from agent.access.withdrawal import local_accounts
from agent.api.authentication import accounts
from agent.api.errors import ApiError
from agent.api.workers import run_in_worker
from agent.core.caller import Caller, Role, acting_as
from agent.core.file_cache import identify_version

ACCOUNT_FILES = (Path("/etc/passwd"), Path("/etc/group"))
CACHE_SECONDS, LOOKUP_SECONDS = 2.0, 20.0
# After this time, a local account continues with its previous result.
LOCAL_SECONDS = 0.5

# The caller, and the reason why the account is blocked, if it is.
Account = tuple[Caller, str]


@dataclass
class _Entry:
    """What is known about an account under the current grants and local files."""

    account: Account | None = None
    read_at: float = -math.inf
    lookup: asyncio.Task[Account | ApiError] | None = None
    started_at: float = 0.0


@dataclass
class _Cache:
    version: object = None
    entries: dict[tuple[str, Role, bool], _Entry] = field(default_factory=dict)


_cache = _Cache()


async def resolve_account(user: str, limit: Role, *, with_password: bool) -> Account:
    """Return an account's current state. Its requests share one lookup. Raises ApiError."""
    files = (local_accounts.SHADOW, *ACCOUNT_FILES)
    version = read_rights(), tuple(map(identify_version, files))
    if version != _cache.version:
        _cache.version, _cache.entries = version, {}
    entry = _cache.entries.setdefault((user, limit, with_password), _Entry())
    if entry.account and time.monotonic() - entry.read_at < CACHE_SECONDS:
        return entry.account
    if entry.lookup is None or entry.lookup.done():
        entry.lookup = asyncio.create_task(_look_up(entry, user, limit, with_password))
        entry.started_at = time.monotonic()
    lookup = entry.lookup
    if entry.account and accounts.is_local(user):
        # The C library also asks the directory for the groups of a local account.
        await asyncio.wait([lookup], timeout=entry.started_at + LOCAL_SECONDS - time.monotonic())
        if not lookup.done():
            return entry.account
    outcome = await asyncio.shield(lookup)
    if isinstance(outcome, ApiError):
        raise outcome
    return outcome


async def _look_up(
    entry: _Entry, user: str, limit: Role, with_password: bool
) -> Account | ApiError:
    """An error is returned, because no request may be waiting for it."""

    def read() -> Account:
        obstacle = accounts.find_obstacle(user, with_password=with_password)
        return identify_account(user, limit), obstacle

    # All directory users together get only one user's share of the workers.
    share = Caller(f"lookup:{user if accounts.is_local(user) else ''}", Role.ANYONE)
    try:
        with acting_as(share):
            account = await asyncio.wait_for(run_in_worker(read), LOOKUP_SECONDS)
    except TimeoutError:
        message = f"the directory server has not answered for the account {user}"
        return ApiError(HTTPStatus.SERVICE_UNAVAILABLE, message)
    except ApiError as error:
        return error
    entry.account, entry.read_at = account, time.monotonic()
    return account
