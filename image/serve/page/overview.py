"""The data that the web UI shows for a machine: its record, last event and time per stage."""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Sequence
from dataclasses import dataclass

from image.serve import machines
from image.serve.machines import Machine
from image.serve.page.buttons import erases, label
from image.serve.states import STATES, Command, State, list_allowed_commands

STUCK = "stuck"
# The filter for the machines whose erasure is pending, in whichever state.
ERASING = "erasing"
# An installing machine is flagged if it does not report for this many seconds.
SILENT_SECONDS = 900
NO_TIME = 0.5
UNDER_WAY = ("installing", "installed")


@dataclass(frozen=True)
class MachineStateDuration:
    """How long a machine was, or is, in a state; seconds."""

    state: State
    seconds: float

    @property
    def text(self) -> str:
        """The time in words."""
        return format_duration(self.seconds)


@dataclass(frozen=True)
class HistoryEntry:
    """One event in a machine's history."""

    at: float
    kind: str
    text: str

    @property
    def time(self) -> str:
        """The time of day in UTC, with the date."""
        return time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(self.at))


@dataclass(frozen=True)
class MachineRow:
    """What is shown of one machine. logs: the numbers of its logs, newest first."""

    machine: Machine
    stages: Sequence[MachineStateDuration]
    last: HistoryEntry | None
    logs: Sequence[int]

    @property
    def shown(self) -> str:
        """Its state for display."""
        return STUCK if self.machine.stuck else self.machine.state

    @property
    def details(self) -> str:
        """Its MAC addresses and serial number, except the one that is its name."""
        known = (*self.machine.macs, self.machine.serial)
        return " ".join(text for text in known if text and text != self.machine.name)

    @property
    def silent(self) -> bool:
        """Whether it has not reported for too long, without a known reason."""
        silence = time.time() - self.machine.changed_at
        under_way = self.machine.state in UNDER_WAY and not self.machine.reason
        return under_way and silence > SILENT_SECONDS

    def changed_since(self, then: float) -> bool:
        """Whether it looks different from how it was shown then."""
        silent_at = self.machine.changed_at + SILENT_SECONDS
        last_event_at = self.last.at if self.last else 0.0
        return (
            max(self.machine.changed_at, last_event_at) >= then or then <= silent_at <= time.time()
        )

    def fits(self, state: str, words: str) -> bool:
        """Return whether it is in this state and matches all words. An empty filter matches."""
        searched = " ".join(
            (self.machine.name, self.details, self.machine.uuid, self.machine.reason)
        )
        states = ("", self.shown, ERASING if self.machine.erase_pending else "")
        return state in states and all(x in searched.lower() for x in words.lower().split())

    @property
    def buttons(self) -> list[tuple[Command, str, bool]]:
        """The commands that make sense now, with their labels and whether they erase a node."""
        return [
            (command, label(command, self.machine), erases(command, self.machine))
            for command in list_allowed_commands(self.machine)
        ]


def read_machine_rows(db: sqlite3.Connection) -> list[MachineRow]:
    """All machines, as the page shows them."""
    stages: dict[int, list[HistoryEntry]] = {}
    for item in db.execute(
        "SELECT events.machine, at, kind, '' AS text FROM events JOIN machines "
        "ON machines.id = events.machine AND machines.attempt = events.attempt "
        f"WHERE kind IN ({','.join('?' * len(STATES))}) ORDER BY events.id",
        STATES,
    ):
        stages.setdefault(item["machine"], []).append(_entry(item))
    last = {
        item["machine"]: _entry(item)
        for item in db.execute(
            "SELECT machine, at, kind, text FROM events "
            "WHERE id IN (SELECT max(id) FROM events GROUP BY machine)"
        )
    }
    logs: dict[int, list[int]] = {}
    for item in db.execute("SELECT id, machine FROM logs ORDER BY id DESC"):
        logs.setdefault(item["machine"], []).append(item["id"])
    now = time.time()
    return [
        MachineRow(
            machine,
            _stages(machine, stages.get(machine.id, []), now),
            last.get(machine.id),
            logs.get(machine.id, ()),
        )
        for machine in machines.all_machines(db)
    ]


def history(db: sqlite3.Connection, machine: Machine, limit: int = 500) -> list[HistoryEntry]:
    """What happened to a machine, newest first."""
    found = db.execute(
        "SELECT at, kind, text FROM events WHERE machine = ? ORDER BY id DESC LIMIT ?",
        (machine.id, limit),
    )
    return [_entry(item) for item in found]


def machine_to_json(row: MachineRow) -> dict[str, object]:
    """Return a machine as JSON for the API. Times are seconds since 1970."""
    machine = row.machine
    return {
        "id": machine.id,
        "name": machine.name,
        "state": machine.state,
        "boot": machine.boot,
        "attempt": machine.attempt,
        "percent": machine.percent,
        "step": machine.step,
        "reason": machine.reason,
        "fqdn": machine.fqdn,
        "macs": machine.macs,
        "serial": machine.serial,
        "uuid": machine.uuid,
        "seen": machine.seen_at,
        "changed": machine.changed_at,
        "stages": [{"state": x.state, "seconds": round(x.seconds, 3)} for x in row.stages],
        "last": (
            {"time": row.last.at, "kind": row.last.kind, "text": row.last.text}
            if row.last
            else None
        ),
        "logs": [f"/logs/{number}" for number in row.logs],
        "has_node": machine.has_node,
        "erase_pending": machine.erase_pending,
    }


def format_duration(seconds: float) -> str:
    """Seconds in words: 42 s, 3 min 20 s, 2 h 5 min, 3 d 4 h."""
    whole = round(seconds)
    if whole < 60:
        return f"{whole} s"
    if whole < 3600:
        return f"{whole // 60} min {whole % 60} s"
    if whole < 86400:
        return f"{whole // 3600} h {whole % 3600 // 60} min"
    return f"{whole // 86400} d {whole % 86400 // 3600} h"


def _entry(item: sqlite3.Row) -> HistoryEntry:
    return HistoryEntry(item["at"], item["kind"], item["text"])


def _stages(
    machine: Machine, entries: Sequence[HistoryEntry], now: float
) -> list[MachineStateDuration]:
    """Return the time spent in each state. The last one is still running, unless it is final."""
    ended = machine.state in ("ready", "failed")
    ends = [entry.at for entry in entries[1:]] + [now]
    spans = [
        MachineStateDuration(state, max(0.0, end - entry.at))
        for entry, end in zip(entries, ends, strict=True)
        for state in STATES
        if state == entry.kind
    ]
    spans = spans[:-1] if ended else spans
    # The site file approves in no time.
    return [x for x in spans if x.state != "seen" or x.seconds >= NO_TIME]
