"""Keeps what was parsed from files until they change, because every request needs it."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")


def cached_until_changed(read: Callable[..., T]) -> Callable[..., T]:
    """Decorate a function whose result depends only on the files that are its arguments."""

    @lru_cache(maxsize=1)
    def read_version(paths: tuple[Path, ...], _versions: object) -> T:
        return read(*paths)

    def read_current(*paths: Path) -> T:
        return read_version(paths, tuple(map(identify_version, paths)))

    return read_current


def identify_version(path: Path) -> tuple[int, int, int] | None:
    """Return a value that changes when a file is written, replaced or deleted."""
    try:
        found = os.stat(path)
    except FileNotFoundError:
        return None
    return found.st_ino, found.st_ctime_ns, found.st_size
