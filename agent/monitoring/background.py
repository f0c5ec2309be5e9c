"""Runs readings in parallel, and abandons those that take too long.

An abandoned reading ends with its process, so only short-lived processes may use this.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextvars import copy_context
from threading import Thread
from typing import Generic, TypeVar

from agent.core.errors import SlipwayError

T = TypeVar("T")


class Reading(Generic[T]):
    """Calls a function in a thread of its own, which may take `seconds` from now."""

    def __init__(self, read: Callable[[], T], seconds: float) -> None:
        self._deadline = time.monotonic() + seconds
        self._value: T | None = None
        self.error: SlipwayError | OSError | None = None
        # The context holds the caller.
        self._thread = Thread(target=copy_context().run, args=(self._run, read), daemon=True)
        self._thread.start()

    def wait(self) -> T | None:
        """Return the result, or None if the function has failed or is late."""
        self._thread.join(max(self._deadline - time.monotonic(), 0))
        return self._value

    def _run(self, read: Callable[[], T]) -> None:
        try:
            self._value = read()
        except (SlipwayError, OSError) as error:
            self.error = error
