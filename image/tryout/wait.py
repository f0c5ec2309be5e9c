"""Poll for a condition, with a timeout."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from image.tryout.errors import EmulationTimeoutError

T = TypeVar("T")


def wait_until(
    attempt: Callable[[], T | None], limit: float, what: str, *, where: str, interval: float = 0.5
) -> T:
    """Call `attempt` until it returns something other than None, and return that value.

    `limit` and `interval` are in seconds. Raises EmulationTimeoutError.
    """
    end = time.monotonic() + limit
    while (result := attempt()) is None:
        if time.monotonic() > end:
            raise EmulationTimeoutError(what, limit, where=where)
        time.sleep(interval)
    return result
