"""The membership lock, which lets one member at a time add or remove nodes.

The lock is a CIB record of owner, nonce and expiry, so it survives a change of the designated
controller. If its holder dies, others wait until it expires. Processes on the same member are
serialized by a file lock.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TypeVar

from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.core.errors import TransientError
from agent.core.lock import file_lock
from agent.core.progress import report_note
from agent.core.wait import Backoff, retry_with_backoff

FILE = Path("/run/slipway/add.lock")
# Longer than adding a node takes on busy servers. If the lock does expire early, another member
# begins only if the designated controller has also moved.
HELD_SECONDS = 240
# This outlasts the lock of a member that has failed.
LOCK_RETRIES = Backoff(first=0.5, longest=3, total=HELD_SECONDS + 10)
T = TypeVar("T")


class MembershipLockedError(TransientError):
    """Another member holds the lock."""


def _parse_holder(text: str) -> tuple[str, str, int]:
    owner, nonce, expiry = text.split(":")
    return owner, nonce, int(expiry)


LOCK = registry.MEMBERSHIP_LOCK.with_codec(_parse_holder, lambda held: ":".join(map(str, held)))


@contextmanager
def lock_membership(
    shared: RecordStore, owner: str, clock: Callable[[], float] = time.time, file: Path = FILE
) -> Iterator[None]:
    """Hold the membership lock. Raises TransientError if another member holds it.

    A lock that a dead process of this member left behind is taken over.
    """
    with file_lock(file):
        yield from _held(shared, owner, clock)


def retry_while_locked(attempt: Callable[[], T]) -> T:
    """Repeat a user's request, with its checks, while another member holds the lock.

    After each join or removal, members take the lock in turn to replace their tokens.
    """
    return retry_with_backoff(
        attempt,
        MembershipLockedError,
        lambda error, _seconds: report_note(f"slipway: waiting: {error.message}"),
        LOCK_RETRIES,
    )


def _held(shared: RecordStore, owner: str, clock: Callable[[], float]) -> Iterator[None]:
    mine = (owner, secrets.token_hex(8), int(clock()) + HELD_SECONDS)
    if not LOCK.create(shared, mine):
        _remove_dead(shared, owner, clock())
        if not LOCK.create(shared, mine):
            raise MembershipLockedError(
                "another member is changing the cluster", hint="try again in a few minutes"
            )
    try:
        yield
    finally:
        # Without quorum the lock cannot be released. It expires, or this member takes it over.
        with suppress(TransientError):
            LOCK.delete(shared, mine)


def _remove_dead(shared: RecordStore, owner: str, now: float) -> None:
    texts = shared.texts()
    holder, _, expiry = LOCK.read(texts) or ("", "", 0)
    if holder == owner or expiry <= now:
        # The delete is conditional, so a lock that was acquired in the meantime stays.
        LOCK.delete_if_unchanged(shared, texts)
