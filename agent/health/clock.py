"""The clock, as chrony sees it."""

from __future__ import annotations

import time

from agent.core.command import run
from agent.health.model import Clock, Health

SECONDS = 10
# Columns of `chronyc -c tracking`.
MEASURED, OFFSET, LEAP = 3, 4, 13


def read(before: Health, now: float) -> Clock:
    """As it is now. Raises CommandFailed while chrony does not run."""
    line = run(["chronyc", "-c", "tracking"], timeout=SECONDS).stdout
    return parse(line, before.clock, now, time.time() - time.clock_gettime(time.CLOCK_BOOTTIME))


def parse(line: str, before: Clock | None, now: float, start: float) -> Clock:
    """From chronyc's line. start: of the machine, by the clock as it is.

    chrony may ask its servers four times an hour. Meanwhile a clock that is set shows by the start.
    """
    columns, before = line.strip().split(","), before or Clock()
    alone = columns[LEAP] == "Not synchronised"
    measured = before.measured if alone else float(columns[MEASURED])
    known = start if before.start is None or measured != before.measured else before.start
    return Clock(
        offset=0.0 if alone else float(columns[OFFSET]),
        # In the time of a clock that was not set.
        lost=(before.lost or now - (start - known)) if alone else None,
        measured=measured,
        start=known,
        moved=start - known,
    )
