"""Read-only queries to Corosync and Pacemaker, with optional caching."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from agent.core.process import run

SECONDS = 120
_CACHE: ContextVar[dict[tuple[str, ...], str] | None] = ContextVar("query_cache", default=None)


@contextmanager
def cached_queries() -> Iterator[None]:
    """Cache queries for the duration of the block, so that a report describes one moment.

    Each distinct command line runs once. A repeated query does not see changes made in the block.
    """
    before = _CACHE.set({})
    try:
        yield
    finally:
        _CACHE.reset(before)


def is_caching() -> bool:
    """Return whether queries are currently cached."""
    return _CACHE.get() is not None


def run_query(*argv: str, seconds: int = SECONDS) -> str:
    """Run a query and return its output. Raises CommandFailed or CommandTimeout."""
    cache = _CACHE.get()
    if cache is None:
        return run(argv, timeout=seconds).stdout
    if argv not in cache:
        cache[argv] = run(argv, timeout=seconds).stdout
    return cache[argv]
