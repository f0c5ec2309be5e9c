"""Limits failed password logins by address and by account. Tickets and tokens are not affected.

Logins run in separate processes, so the state is a small file. An attempt is recorded before the
password is checked, because parallel guesses would otherwise exceed the limits.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from pydantic import BaseModel, ValidationError

from agent.api.authentication import paths
from agent.api.authentication.model import hash_text
from agent.api.errors import ApiError
from agent.core.file_cache import cached_until_changed
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.rate_limit import rate_limit_key

STATE_NAME = "logins.json"
WINDOW_SECONDS = 300
# The failures that are allowed within the window.
PER_ADDRESS_AND_ACCOUNT, PER_NETWORK, PER_ACCOUNT, IN_TOTAL = 5, 20, 20, 1000
MAX_KNOWN_CLIENTS = 1000
# An attempt that has been running for this long was killed, and counts as failed.
RUNNING_SECONDS = 60
WAIT_SECONDS, POLL_SECONDS = 20, 0.05


class _Attempt(BaseModel):
    """`client` identifies the address together with the account. `time` is monotonic."""

    id: str
    time: float
    client: str
    network: str
    account: str
    is_running: bool = True


class _State(BaseModel):
    """`known` has the clients that have logged in, the most recent one last."""

    attempts: list[_Attempt] = []
    known: list[str] = []


@dataclass
class Outcome:
    """What the caller of `limit_attempt` has found. By default, the attempt has failed."""

    is_failure: bool = True
    is_login: bool = False


def refuse_if_limited(user: str, address: str) -> None:
    """Raise ApiError 429 if a limit is reached. This takes no lock, and records nothing."""
    _check_failures(_make_attempt(user, address), _read_state(paths.RUNTIME / STATE_NAME))


@contextmanager
def limit_attempt(user: str, address: str) -> Iterator[Outcome]:
    """Count the block as one login attempt. Raises ApiError 429 instead if a limit is reached."""
    attempt = _make_attempt(user, address)
    while not _try_to_begin(attempt):
        if time.monotonic() - attempt.time > WAIT_SECONDS:
            raise ApiError(429, "too many simultaneous logins; try again")
        time.sleep(POLL_SECONDS)
    outcome = Outcome()
    try:
        yield outcome
    finally:
        _finish(attempt, outcome)


def _make_attempt(user: str, address: str) -> _Attempt:
    # The name is hashed, because a user may have typed the password in its place.
    account = hash_text(user)[:16]
    return _Attempt(
        id=secrets.token_hex(8),
        time=time.monotonic(),
        client=f"{account} {address}",
        network=rate_limit_key(address),
        account=account,
    )


def _try_to_begin(attempt: _Attempt) -> bool:
    """Return False if the attempt must wait for the outcome of others."""
    with _change_state() as state:
        _check_failures(attempt, state)
        if _exceeds_limit(attempt, state.attempts, attempt.client in state.known):
            return False
        state.attempts.append(attempt)
        return True


def _check_failures(attempt: _Attempt, state: _State) -> None:
    now = time.monotonic()
    recent = (each for each in state.attempts if now - each.time < WINDOW_SECONDS)
    failed = [each for each in recent if not each.is_running or now - each.time > RUNNING_SECONDS]
    if _exceeds_limit(attempt, failed, attempt.client in state.known):
        raise ApiError(429, f"too many failed logins; try again in {WINDOW_SECONDS // 60} minutes")


def _exceeds_limit(new: _Attempt, attempts: list[_Attempt], is_known: bool) -> bool:
    """Only its own failures count against a known client, so others cannot lock it out."""
    if sum(each.client == new.client for each in attempts) >= PER_ADDRESS_AND_ACCOUNT:
        return True
    return not is_known and (
        len(attempts) >= IN_TOTAL
        or sum(each.network == new.network for each in attempts) >= PER_NETWORK
        or sum(each.account == new.account for each in attempts) >= PER_ACCOUNT
    )


def _finish(attempt: _Attempt, outcome: Outcome) -> None:
    with _change_state() as state:
        state.attempts = [each for each in state.attempts if each.id != attempt.id]
        if outcome.is_login:
            others = [each for each in state.known if each != attempt.client]
            state.known = [*others, attempt.client][-MAX_KNOWN_CLIENTS:]
        elif outcome.is_failure:
            state.attempts.append(attempt.model_copy(update={"is_running": False}))


@contextmanager
def _change_state() -> Iterator[_State]:
    path = paths.RUNTIME / STATE_NAME
    paths.RUNTIME.mkdir(mode=0o700, parents=True, exist_ok=True)
    with file_lock(path.with_suffix(".lock")):
        before = _parse_state(path)
        recent = [x for x in before.attempts if time.monotonic() - x.time < WINDOW_SECONDS]
        state = _State(attempts=recent, known=before.known)
        yield state
        if state != before:
            write_atomically(path, state.model_dump_json())


def _parse_state(path: Path) -> _State:
    try:
        return _State.model_validate_json(path.read_bytes())
    except (FileNotFoundError, ValidationError):
        return _State()


_read_state = cached_until_changed(_parse_state)
