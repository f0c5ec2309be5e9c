"""Compute the installation's progress from its events. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from installer.report.events import INSTALLATION_STEP, Event
from installer.report.text_listeners import format_event
from installer.session.protocol import ProgressStep

MAX_LOG_LINES = 500


@dataclass(frozen=True)
class FinishedStep:
    """A finished step and its duration."""

    text: str
    seconds: float
    success: bool


@dataclass(frozen=True)
class InstallationProgress:
    """A summary of all events so far. `part` is the current step's progress, from 0 to 1."""

    current: str = ""
    part: float = 0.0
    stages: tuple[FinishedStep, ...] = ()
    log: tuple[str, ...] = ()

    def after(self, event: Event) -> InstallationProgress:
        """Return the progress after one more event."""
        log = (
            (*self.log, format_event(event))[-MAX_LOG_LINES:]
            if event.phase != "start"
            else self.log
        )
        if event.path == (INSTALLATION_STEP,) and event.phase == "start":
            return InstallationProgress(log=log)
        if len(event.path) != 2 or event.path[0] != INSTALLATION_STEP:
            return replace(self, log=log)
        text = event.path[1]
        match event.phase:
            case "start":
                return replace(self, current=text, part=0.0, log=log)
            case "progress":
                part = event.done_bytes / max(event.total_bytes, 1)
                return replace(self, current=text, part=part, log=log)
            case "finish":
                stage = FinishedStep(text, event.seconds, event.result == "success")
                return InstallationProgress(stages=(*self.stages, stage), log=log)
        return replace(self, log=log)

    def done(self, steps: Sequence[ProgressStep]) -> float:
        """Return the weighted progress through these steps, from 0 to 1.

        Steps run in order, so all steps before the current one are complete, either in this run or
        in an earlier run that failed later.
        """
        total = sum(step.weight for step in steps)
        if not total:
            return 0.0
        texts = [step.text for step in steps]
        if self.current in texts:
            number = texts.index(self.current)
            part = steps[number].weight * self.part
        else:
            last = next((x.text for x in reversed(self.stages) if x.text in texts), "")
            number, part = (texts.index(last) + 1 if last else 0), 0.0
        return (sum(step.weight for step in steps[:number]) + part) / total
