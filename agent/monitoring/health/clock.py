"""Clock synchronization status, from chrony."""

from __future__ import annotations

import time

from agent.core.process import run
from agent.monitoring.health.model import ClockHealth, HealthReport

CHRONYC_TIMEOUT = 10
# Columns of `chronyc -c tracking`.
STRATUM, REFERENCE_TIME_COLUMN, OFFSET, INTERVAL, LEAP = 2, 3, 4, 12, 13
# Columns of `chronyc -c sources`.
STATE, REACH = 1, 5
# From this stratum on, the time comes from a member's own clock and not from a time server.
INTERNAL_STRATUM = 10
# A source is unreachable after eight polls without a reply, which are at most 1024 seconds apart.
POLLS, LONGEST_POLL, SHORTEST_WAIT = 8, 1024.0, 600.0


def read_clock_sync_status(before: HealthReport, now: float) -> ClockHealth:
    """Query chrony. Raises CommandFailed if it is not running."""
    line = run(["chronyc", "-c", "tracking"], timeout=CHRONYC_TIMEOUT).stdout
    sources = run(["chronyc", "-c", "sources"], timeout=CHRONYC_TIMEOUT).stdout
    start = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
    return parse_chrony_tracking(
        line, before.clock, now, start, reachable=is_source_reachable(sources)
    )


def is_source_reachable(sources: str) -> bool:
    """Return whether the selected source in the output of `chronyc sources` still replies."""
    rows = (line.split(",") for line in sources.splitlines())
    return any(row[STATE] == "*" and int(row[REACH], 8) for row in rows if len(row) > REACH)


def parse_chrony_tracking(
    line: str, before: ClockHealth | None, now: float, start: float, reachable: bool = False
) -> ClockHealth:
    """Parse the output of `chronyc -c tracking`.

    chrony may poll its servers only four times an hour. Between polls, a step of the clock is
    detected by the change in the calculated boot time.

    Args:
        before: The previous result.
        start: The boot time according to the current clock.
        reachable: The source is known to reply, even if chrony has discarded the latest samples.
    """
    columns, before = line.strip().split(","), before or ClockHealth()
    unsynced = columns[LEAP] == "Not synchronised"
    measured = before.measured if unsynced else float(columns[REFERENCE_TIME_COLUMN])
    last_boot = start if before.start is None or measured != before.measured else before.start
    internal = not unsynced and int(columns[STRATUM]) >= INTERNAL_STRATUM
    # The current time without any step of the clock.
    steady = now - (start - last_boot)
    lost = (before.lost or steady) if unsynced else None
    # Once chrony has synchronized, it keeps reporting "Normal" even after its sources are gone.
    timeout = max(POLLS * min(float(columns[INTERVAL]), LONGEST_POLL), SHORTEST_WAIT)
    if not (unsynced or internal or reachable) and steady - measured >= timeout:
        lost = measured
    return ClockHealth(
        offset=0.0 if unsynced else float(columns[OFFSET]),
        lost=lost,
        measured=measured,
        start=last_boot,
        moved=start - last_boot,
        internal=internal,
        had_server=before.had_server or not (unsynced or internal),
    )
