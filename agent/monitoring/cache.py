"""The cache of this node's readings, which the dashboard, the REST API and commands share.

A reading carries the mark of its inputs from before it began, and is served only while they have
that mark. A change is therefore visible at once, also if it was made during a reading.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import secrets
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

from pydantic import TypeAdapter

from agent.cluster.store import digests
from agent.core import event_log
from agent.core.file_cache import identify_version
from agent.core.files import open_private, write_atomically
from agent.monitoring.inventory import runtime

CACHE_SECONDS = 3.0
T = TypeVar("T")


def read_cached(
    name: str,
    adapter: TypeAdapter[T],
    read: Callable[[], T],
    mark: object,
    seconds: float = CACHE_SECONDS,
) -> T:
    """Return a recent result of `read` with this mark. Concurrent callers share one reading.

    Raises OSError, and the errors of `read`, which are not cached.
    """
    runtime.FOLDER.mkdir(mode=0o700, parents=True, exist_ok=True)
    # Each mark has its own file, so that no caller waits for a reading that is outdated.
    path = runtime.FOLDER / f"{name}.cached.{hashlib.sha256(repr(mark).encode()).hexdigest()}"
    with open(path, "a+b", buffering=0, opener=open_private) as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        # The clock may have been set back.
        if abs(time.time() - os.fstat(file.fileno()).st_mtime) < seconds:
            file.seek(0)
            with suppress(ValueError):
                return adapter.validate_json(file.read())
        delete_cached(name, but=path)
        value = read()
        with suppress(OSError):
            file.truncate(0)
            file.write(adapter.dump_json(value))
        return value


def delete_cached(name: str, but: Path | None = None) -> None:
    """Delete the readings with this name. Raises OSError."""
    for path in runtime.FOLDER.glob(f"{name}.cached.*"):
        if path != but:
            path.unlink(missing_ok=True)


def mark_change() -> None:
    """Outdate the readings after a change that was made on another member. Raises OSError."""
    write_atomically(runtime.FOLDER / "changed", secrets.token_hex(8))


def list_change_inputs() -> tuple[Path, ...]:
    """Return the paths that change with each command here, and with the cluster's records."""
    return event_log.FOLDER, digests.FOLDER, runtime.FOLDER / "changed"


def read_change_mark() -> object:
    """Return a value that differs after each change that this node knows of."""
    *folders, announced = list_change_inputs()
    files = sorted(path for folder in folders for path in folder.glob("[!.]*"))
    # A replaced file can get the same inode and timestamp again.
    with suppress(FileNotFoundError):
        return read_mark(files), announced.read_bytes()
    return read_mark(files)


def read_mark(paths: Iterable[Path]) -> object:
    """Return a value that differs when one of the paths has changed, appeared or gone."""
    return [version for version in map(identify_version, paths) if version]
