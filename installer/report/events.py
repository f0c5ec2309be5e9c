"""Installation events and their distribution to listeners.

Events are hierarchical. A step starts, may report progress, may contain other steps, and finishes
with a result and a duration.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal

from pydantic import Field

from agent.core.errors import SlipwayError
from agent.core.model import Model

Phase = Literal["start", "progress", "finish", "message", "failure"]
# Report each tenth of a long step, and at least once a minute. That is readable at 9600 baud and
# never silent for long.
PROGRESS_STEPS = 10
MAX_PROGRESS_INTERVAL_SECONDS = 60.0
# Holds all events and the output of tools. It is copied to the installed node.
LOG_PATH = Path("/run/slipway/installer.log")
# The names of the outermost step and of the steps that precede the plan's actions. They appear in
# event paths, which other programs read.
INSTALLATION_STEP = "installation"
PLANNING_STEP, MEDIUM_CHECK_STEP = "look at the machine and plan", "check the installation medium"
FIRST_BOOT_STEP = "get the program of the first boot"

log = logging.getLogger("installer")


class Event(Model):
    """One installation event. docs/interfaces.md describes its JSON form.

    Attributes:
        path: The current step and its enclosing steps, outermost first.
        text: The text of a message or a failure.
        result: The outcome of a finished step.
        seconds: The time that the step has taken.
    """

    phase: Phase
    path: tuple[str, ...]
    text: str = ""
    result: Literal["", "success", "failure"] = ""
    seconds: float = 0.0
    done_bytes: int = 0
    total_bytes: int = 0
    time: datetime = Field(default_factory=lambda: datetime.now(UTC))


Listener = Callable[[Event], None]
# Called with the bytes done and the total bytes.
ProgressCallback = Callable[[int, int], None]


@dataclass
class EventReporter:
    """Passes every event to all listeners. Only one thread may run steps."""

    listeners: list[Listener] = field(default_factory=list)
    _path: tuple[str, ...] = ()

    def message(self, text: str) -> None:
        """Report a message for the user."""
        self._emit(Event(phase="message", path=self._path, text=text))

    def failure(self, error: SlipwayError) -> None:
        """Report that the installation failed."""
        self._emit(Event(phase="failure", path=self._path, text=str(error)))

    @contextmanager
    def step(self, text: str) -> Iterator[ProgressCallback]:
        """Report the block as a step and yield its progress callback. Steps can be nested."""
        parent, begin, last_part = self._path, time.monotonic(), -1
        last_time = begin
        path = self._path = (*parent, text)

        def progress(done: int, total: int) -> None:
            nonlocal last_part, last_time
            part, now = done * PROGRESS_STEPS // max(total, 1), time.monotonic()
            if part > last_part or now - last_time >= MAX_PROGRESS_INTERVAL_SECONDS:
                last_part, last_time = part, now
                self._emit(
                    Event(
                        phase="progress",
                        path=path,
                        seconds=now - begin,
                        done_bytes=done,
                        total_bytes=total,
                    )
                )

        self._emit(Event(phase="start", path=path))
        result: Literal["success", "failure"] = "failure"
        try:
            yield progress
            result = "success"
        finally:
            seconds = time.monotonic() - begin
            self._emit(Event(phase="finish", path=path, result=result, seconds=seconds))
            self._path = parent

    def _emit(self, event: Event) -> None:
        for listener in self.listeners:
            try:
                listener(event)
            except Exception:
                log.exception("an event listener failed")
