"""Filter the machine list, and select the rows that changed."""

from __future__ import annotations

import sqlite3
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from image.serve.page.overview import STUCK, MachineRow, read_machine_rows
from image.serve.states import STATES

# The order in which the counts are shown.
SHOWN = (STUCK, *reversed(STATES))
# What was written while the page was made is sent once more.
OVERLAP_SECONDS = 1.0
# To read a thousand rows at once keeps a browser busy for a second: the script fetches the rest.
FIRST_ROWS = 50


@dataclass(frozen=True)
class Listing:
    """A filtered list of machines.

    Attributes:
        counts: The number of all machines in each state.
        erasing: The number of all machines whose erasure is pending.
        shown: The number of machines that match the filter.
        rows: The matching machines that are sent.
        gone: The IDs of changed machines that do not match.
        now: The time of the query.
    """

    counts: Mapping[str, int]
    erasing: int
    shown: int
    rows: Sequence[MachineRow]
    gone: Sequence[int]
    now: float

    def beginning(self) -> Listing:
        """Return the first rows for the initial page. Its time 0 makes the script fetch all."""
        if len(self.rows) <= FIRST_ROWS:
            return self
        return replace(self, rows=self.rows[:FIRST_ROWS], now=0.0)


def list_machines(db: sqlite3.Connection, state: str, words: str, since: float) -> Listing:
    """List the machines in this state that match the words, omitting those unchanged `since`."""
    now = time.time() - OVERLAP_SECONDS
    found = read_machine_rows(db)
    counts = Counter(row.shown for row in found)
    fitting: list[MachineRow] = []
    others: list[MachineRow] = []
    for row in found:
        (fitting if row.fits(state, words) else others).append(row)
    return Listing(
        {each: counts[each] for each in SHOWN if each in counts},
        sum(row.machine.erase_pending for row in found),
        len(fitting),
        [row for row in fitting if row.changed_since(since)],
        [row.machine.id for row in others if since and row.changed_since(since)],
        now,
    )
