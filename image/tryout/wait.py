"""Asking again and again: until there is an answer, or in the background."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from image.tryout.errors import LabTimeout

T = TypeVar("T")


def until(
    attempt: Callable[[], T | None], limit: float, what: str, *, where: str, interval: float = 0.5
) -> T:
    """Call `attempt` until it answers something else than None, and return that.

    limit and interval are seconds. Raises LabTimeout.
    """
    end = time.monotonic() + limit
    while (answer := attempt()) is None:
        if time.monotonic() > end:
            raise LabTimeout(what, limit, where=where)
        time.sleep(interval)
    return answer
