"""The per-guest lock as 0.1.0 and 0.2.0 published it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from agent.core.lock import file_lock
from agent.ha.replication.jobs import TRANSFER_LOCKS as FOLDER
from agent.node.guest_lock import lock_guest

__all__ = ["FOLDER", "alone"]


@contextmanager
def alone(key: str, folder: Path = FOLDER) -> Iterator[None]:
    """Lock the guest with this key, such as vm-web, and its replication. Raises OSError."""
    with lock_guest(key.partition("-")[2] or key, "another program"), file_lock(folder / key):
        yield
