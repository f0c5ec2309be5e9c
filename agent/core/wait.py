"""Polling, and retries with exponential backoff."""

from __future__ import annotations

import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from math import inf
from typing import TypeVar

from agent.core.errors import TransientError

FIRST_POLL_SECONDS, POLL_SECONDS = 0.1, 0.25
# A separate generator, so that retries in a thread do not disturb seeded random numbers.
JITTER = random.SystemRandom()

T = TypeVar("T")
E = TypeVar("E", bound=Exception)


def poll_until(
    good: Callable[[T], bool],
    look: Callable[[], T],
    seconds: float,
    pause: float | None = None,
    *,
    eager: bool = False,
) -> T:
    """Call `look` until `good` accepts its result or the timeout expires, and return the result.

    Args:
        pause: The polling interval in seconds, by default POLL_SECONDS.
        eager: Poll more often at first, so that a short wait is not rounded up to `pause`.
    """
    begin, longest = time.monotonic(), POLL_SECONDS if pause is None else pause
    while True:
        result = look()
        waited = time.monotonic() - begin
        if good(result) or waited >= seconds:
            return result
        time.sleep(min(longest, max(FIRST_POLL_SECONDS, waited / 5)) if eager else longest)


def wait_until(
    condition: Callable[[], bool],
    seconds: float,
    what: str,
    pause: float | None = None,
    *,
    eager: bool = False,
) -> None:
    """Wait until the condition holds. After the timeout, raise TransientError naming `what`."""
    if not poll_until(bool, condition, seconds, pause, eager=eager):
        raise TransientError(f"after {seconds:g} seconds still waiting for {what}")


@dataclass(frozen=True)
class Backoff:
    """The timing of retries, in seconds.

    Attributes:
        first: The first delay. Each further delay doubles.
        longest: The maximum delay.
        total: No attempt begins later than this.
        failures: The number of consecutive attempts that may fail.
    """

    first: float
    longest: float
    total: float = inf
    monotonic: Callable[[], float] = time.monotonic
    sleep: Callable[[float], None] = time.sleep
    failures: float = inf


def retry_with_backoff(
    attempt: Callable[[], T],
    passing: type[E],
    retrying: Callable[[E, float], None],
    tries: Backoff,
    measure: Callable[[], int] = lambda: 0,
) -> T:
    """Call `attempt` until it succeeds. At a limit of `tries`, raise its last error.

    Args:
        passing: The transient error class. Any other error is raised immediately.
        retrying: Receives each transient error and the delay before the next attempt.
        measure: Returns the progress. An attempt that sets a record is continued at once, and
            resets the delay and the count of failures.
    """
    end = tries.monotonic() + tries.total
    pause, failures, record = tries.first, 0, measure()
    while True:
        try:
            return attempt()
        except passing as error:
            if measure() > record and tries.monotonic() < end:
                pause, failures, record = tries.first, 0, measure()
                continue
            failures += 1
            # Jitter prevents a rack of servers from retrying in lockstep.
            wait = pause * JITTER.uniform(0.5, 1)
            if failures >= tries.failures or tries.monotonic() + wait >= end:
                raise
            retrying(error, wait)
        tries.sleep(wait)
        pause = min(2 * pause, tries.longest)
