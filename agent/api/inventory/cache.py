"""Keeps the encoded lists in the server's memory, and joins them again only when a client asks."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Generic, TypeVar

from agent.core.errors import TransientError
from agent.monitoring.cache import CACHE_SECONDS, read_change_mark

T = TypeVar("T")
# An older value is still served, but a collection starts in the background.
FRESH_SECONDS = CACHE_SECONDS
# For an older value, a request waits for the collection.
USABLE_SECONDS = 10.0
# If that wait would exceed the clients' timeout, a value of up to a minute is served instead.
PATIENCE_SECONDS, FALLBACK_SECONDS = 4.5, 60.0
TIMEOUT_SECONDS = 60.0


@dataclass(frozen=True)
class _Collection(Generic[T]):
    """A collection has every change that was marked before it began."""

    mark: object
    began: float
    task: asyncio.Task[T]


class Cache(Generic[T]):
    """Serves a recent value, but never one from before the last change."""

    def __init__(self, collect: Callable[[], Awaitable[T]]) -> None:
        self._collect = collect
        self._finished: _Collection[T] | None = None
        self._newest: _Collection[T] | None = None

    async def read(self) -> T:
        """Return the value. Concurrent callers share one collection, and its error."""
        mark, known = read_change_mark(), self._finished
        if known is None or known.mark != mark:
            return await asyncio.shield(self._refresh(mark))
        age = time.monotonic() - known.began
        if age < FRESH_SECONDS:
            return known.task.result()
        task = self._refresh(mark)
        if age < USABLE_SECONDS:
            return known.task.result()
        if age < FALLBACK_SECONDS:
            await asyncio.wait([task], timeout=PATIENCE_SECONDS)
            return (task if task.done() else known.task).result()
        return await asyncio.shield(task)

    def _refresh(self, mark: object) -> asyncio.Task[T]:
        if self._newest is None or self._newest.mark != mark or self._newest.task.done():
            begun = _Collection(mark, time.monotonic(), asyncio.create_task(self._run()))
            begun.task.add_done_callback(lambda _task: self._keep(begun))
            self._newest = begun
        return self._newest.task

    async def _run(self) -> T:
        try:
            return await asyncio.wait_for(self._collect(), TIMEOUT_SECONDS)
        except TimeoutError:
            raise TransientError(
                f"the cluster's state could not be read within {TIMEOUT_SECONDS:g} seconds",
                hint="See: slipway cluster status",
            ) from None

    def _keep(self, ended: _Collection[T]) -> None:
        if ended.task.cancelled() or ended.task.exception():
            return
        if self._finished is None or self._finished.began < ended.began:
            self._finished = ended
