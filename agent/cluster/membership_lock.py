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

from agent.cluster.store.backend import RecordStore
from agent.core.errors import TransientError
from agent.core.lock import file_lock

NAME = "add-lock"
FILE = Path("/run/slipway/add.lock")
# Longer than adding a node takes on busy servers. If the lock does expire early, another member
# begins only if the designated controller has also moved.
HELD_SECONDS = 240


@contextmanager
def lock_membership(
    shared: RecordStore, owner: str, clock: Callable[[], float] = time.time, file: Path = FILE
) -> Iterator[None]:
    """Hold the membership lock. Raises Retry if another member holds it.

    A lock that a dead process of this member left behind is taken over.
    """
    with file_lock(file):
        yield from _held(shared, owner, clock)


def _held(shared: RecordStore, owner: str, clock: Callable[[], float]) -> Iterator[None]:
    mine = f"{owner}:{secrets.token_hex(8)}:{int(clock()) + HELD_SECONDS}"
    if not shared.create(NAME, mine):
        _remove_dead(shared, owner, clock())
        if not shared.create(NAME, mine):
            raise TransientError(
                "another member is changing the cluster", hint="try again in a few minutes"
            )
    try:
        yield
    finally:
        # Without quorum the lock cannot be released. It expires, or this member takes it over.
        with suppress(TransientError):
            shared.delete(NAME, mine)


def _remove_dead(shared: RecordStore, owner: str, now: float) -> None:
    held = shared.texts().get(NAME)
    if held is None:
        return
    name, _, ends = held.split(":")
    if name == owner or int(ends) <= now:
        # The delete is conditional, so a lock that was acquired in the meantime stays.
        shared.delete(NAME, held)
