"""This node's event log, which holds 90 days of alerts and audit entries.

Each file holds one month, with one event per line.
"""

from __future__ import annotations

import time
from contextlib import suppress
from pathlib import Path

from pydantic import ValidationError

from agent.core.files import open_private
from agent.core.model import LenientModel

FOLDER = Path("/var/lib/slipway/history")
DAYS = 90


class Event(LenientModel):
    """An entry of the event log.

    Attributes:
        time: Seconds since 1970.
        kind: An alert's level, "over" for a resolved alert, or "done" or "failed" for a command.
        who: The user or service that ran the command.
    """

    time: float
    kind: str
    what: str
    who: str = ""


def append_event(event: Event, folder: Path = FOLDER) -> None:
    """Append an event, and delete files older than the retention period. Raises OSError."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    with open(folder / _month(event.time), "a", opener=open_private) as stream:
        stream.write(event.model_dump_json() + "\n")
    for path in folder.iterdir():
        if path.name < _month(event.time - DAYS * 86400):
            path.unlink()


def read_events(now: float, folder: Path = FOLDER) -> tuple[Event, ...]:
    """Return the events within the retention period, oldest first. Truncated lines are skipped."""
    found = []
    for path in sorted(folder.glob("[0-9]*")):
        for line in path.read_text(errors="replace").splitlines():
            with suppress(ValidationError):
                found.append(Event.model_validate_json(line))
    return tuple(event for event in found if event.time > now - DAYS * 86400)


def _month(at: float) -> str:
    return time.strftime("%Y-%m", time.gmtime(at))
