"""File locks, which the kernel releases when their holder exits or crashes."""

from __future__ import annotations

import fcntl
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from agent.core.files import open_private


@contextmanager
def file_lock(path: Path, busy: Callable[[], object] | None = None) -> Iterator[None]:
    """Hold an exclusive lock for the duration of the block, waiting for it if necessary.

    `busy` is called before waiting, and may raise to fail instead. Raises OSError.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    # Any account that can read the file could hold the lock.
    with open(path, "w", opener=open_private) as stream:
        try:
            fcntl.flock(stream, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            if busy:
                busy()
            fcntl.flock(stream, fcntl.LOCK_EX)
        yield
