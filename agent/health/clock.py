"""The clock, as chrony sees it."""

from __future__ import annotations

import time

from agent.core.command import run
from agent.health.model import Clock, Health

SECONDS = 10
# Columns of `chronyc -c tracking`.
STRATUM, MEASURED, OFFSET, INTERVAL, LEAP = 2, 3, 4, 12, 13
# Columns of `chronyc -c sources`.
STATE, REACH = 1, 5
# From this stratum on, the time comes from a member's own clock and not from a time server.
INTERNAL = 10
# A source is unreachable after eight polls without a reply, which are at most 1024 seconds apart.
POLLS, LONGEST_POLL, SHORTEST_WAIT = 8, 1024.0, 600.0


def read(before: Health, now: float) -> Clock:
    """As it is now. Raises CommandFailed while chrony does not run."""
    line = run(["chronyc", "-c", "tracking"], timeout=SECONDS).stdout
    sources = run(["chronyc", "-c", "sources"], timeout=SECONDS).stdout
    start = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
    return parse(line, before.clock, now, start, reachable=is_reachable(sources))


def is_reachable(sources: str) -> bool:
    """Whether the source that chrony has selected still replies. sources: chronyc's list."""
    rows = (line.split(",") for line in sources.splitlines())
    return any(row[STATE] == "*" and int(row[REACH], 8) for row in rows if len(row) > REACH)


def parse(
    line: str, before: Clock | None, now: float, start: float, reachable: bool = False
) -> Clock:
    """From chronyc's line. start: of the machine, by the clock as it is; reachable: its source
    is known to reply, even if chrony has discarded the latest samples.

    chrony may ask its servers four times an hour. Meanwhile a clock that is set shows by the start.
    """
    columns, before = line.strip().split(","), before or Clock()
    alone = columns[LEAP] == "Not synchronised"
    measured = before.measured if alone else float(columns[MEASURED])
    known = start if before.start is None or measured != before.measured else before.start
    internal = not alone and int(columns[STRATUM]) >= INTERNAL
    # In the time of a clock that was not set.
    steady = now - (start - known)
    lost = (before.lost or steady) if alone else None
    # Once chrony has synchronized, it says "Normal" for ever after its sources are gone.
    patience = max(POLLS * min(float(columns[INTERVAL]), LONGEST_POLL), SHORTEST_WAIT)
    if not (alone or internal or reachable) and steady - measured >= patience:
        lost = measured
    return Clock(
        offset=0.0 if alone else float(columns[OFFSET]),
        lost=lost,
        measured=measured,
        start=known,
        moved=start - known,
        internal=internal,
        had_server=before.had_server or not (alone or internal),
    )
