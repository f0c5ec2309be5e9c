"""Write events as text lines to the log and to the consoles."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection

from agent.core.consoles import Consoles
from installer.report.events import Event


def event_line(event: Event) -> str:
    """Format an event as one line of text."""
    match event.phase:
        case "start":
            return f"{event.path[-1]} ..."
        case "progress":
            percent = 100 * event.done_bytes // max(event.total_bytes, 1)
            done, total = event.done_bytes / 1e6, event.total_bytes / 1e6
            return f"{event.path[-1]}: {done:.0f} of {total:.0f} MB, {percent} %"
        case "finish":
            ended = "done in" if event.result == "success" else "failed after"
            return f"{event.path[-1]}: {ended} {event.seconds:.1f} s"
        case "failure":
            return f"failed: {event.text}"
        case "message":
            return event.text


def to_log(event: Event) -> None:
    """Write an event to the log."""
    level = logging.ERROR if event.phase == "failure" else logging.INFO
    logging.getLogger("installer").log(level, "%s", event_line(event))


class ToConsoles:
    """A listener that writes events to every console, omitting redundant ones."""

    def __init__(
        self, consoles: Consoles, taken: Callable[[], Collection[str]] = frozenset
    ) -> None:
        """`taken` returns the consoles that front ends are using. Those are skipped."""
        self.consoles = consoles
        self.taken = taken

    def __call__(self, event: Event) -> None:
        # Failed steps are omitted, because the failure event that follows them has the details.
        if event.phase != "start" and event.result != "failure":
            self.consoles.write(f"slipway-installer: {event_line(event)}", omit=self.taken())
