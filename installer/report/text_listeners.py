"""Write events as text lines to the log and to the consoles."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection

from agent.core.consoles import MultiConsoleWriter
from installer.report.events import FIRST_BOOT_STEP, PLANNING_STEP, Event

# Other programs read the step names in event paths, so these are reworded only for display.
_STEP_LABELS = {
    PLANNING_STEP: "detect the hardware and plan the installation",
    FIRST_BOOT_STEP: "load the first-boot program",
}


def format_step(name: str) -> str:
    """Return the text that users see for a step of an event path."""
    return _STEP_LABELS.get(name, name)


def format_event(event: Event) -> str:
    """Format an event as one line of text."""
    step = format_step(event.path[-1]) if event.path else ""
    match event.phase:
        case "start":
            return f"{step} ..."
        case "progress":
            percent = 100 * event.done_bytes // max(event.total_bytes, 1)
            done, total = event.done_bytes / 1e6, event.total_bytes / 1e6
            return f"{step}: {done:.0f} of {total:.0f} MB, {percent} %"
        case "finish":
            ended = "done in" if event.result == "success" else "failed after"
            return f"{step}: {ended} {event.seconds:.1f} s"
        case "failure":
            return f"failed: {event.text}"
        case "message":
            return event.text


def log_event(event: Event) -> None:
    """Write an event to the log."""
    level = logging.ERROR if event.phase == "failure" else logging.INFO
    logging.getLogger("installer").log(level, "%s", format_event(event))


class ConsoleListener:
    """A listener that writes events to every console, omitting redundant ones."""

    def __init__(
        self, consoles: MultiConsoleWriter, taken: Callable[[], Collection[str]] = frozenset
    ) -> None:
        """`taken` returns the consoles that front ends are using. Those are skipped."""
        self.consoles = consoles
        self.taken = taken

    def __call__(self, event: Event) -> None:
        # Failed steps are omitted, because the failure event that follows them has the details.
        if event.phase != "start" and event.result != "failure":
            self.consoles.write(f"slipway-installer: {format_event(event)}", omit=self.taken())
