"""The add lock: one member changes the cluster's membership at a time.

It is a text in the CIB, so it outlives the move of the designated controller: owner, a random
word, and when it ends. A holder that died is waited for until then. Processes of the same member
wait for each other at a file.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from agent.cluster.trust.records import Texts
from agent.core.errors import Retry
from agent.core.lock import locked

NAME = "add-lock"
FILE = Path("/run/slipway/add.lock")
# Longer than an add takes where machines are busy. On one that takes longer the
# lock may end before it; another member begins only if the controller has moved as well.
HELD_SECONDS = 240


@contextmanager
def add_lock(
    shared: Texts, owner: str, clock: Callable[[], float] = time.time, file: Path = FILE
) -> Iterator[None]:
    """Hold the cluster's add lock. Raises Retry when another member holds it.

    What a process of this member left when it died is taken over.
    """
    with locked(file):
        yield from _held(shared, owner, clock)


def _held(shared: Texts, owner: str, clock: Callable[[], float]) -> Iterator[None]:
    mine = f"{owner}:{secrets.token_hex(8)}:{int(clock()) + HELD_SECONDS}"
    if not shared.create(NAME, mine):
        _remove_dead(shared, owner, clock())
        if not shared.create(NAME, mine):
            raise Retry("another member is changing the cluster", hint="it is tried again")
    try:
        yield
    finally:
        # Without quorum the lock cannot be released. It expires, or this member takes it over.
        with suppress(Retry):
            shared.delete(NAME, mine)


def _remove_dead(shared: Texts, owner: str, now: float) -> None:
    held = shared.texts().get(NAME)
    if held is None:
        return
    name, _, ends = held.split(":")
    if name == owner or int(ends) <= now:
        # Only what was seen: a lock that somebody took in the meantime stays.
        shared.delete(NAME, held)
