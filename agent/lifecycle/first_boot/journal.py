"""The persistent record of what each step did, which survives crashes and power failures.

The journal does not replace observation: a step acts when the node lacks something. The journal
adds what cannot be observed, such as an action that was interrupted.
"""

from __future__ import annotations

import logging
import os
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal

from pydantic import BaseModel, ConfigDict, ValidationError

from agent.core.files import write_atomically

JOURNAL_PATH = Path("/var/lib/slipway/journal.json")

StepState = Literal["pending", "in progress", "done", "failed", "waiting"]

log = logging.getLogger(__name__)


class StepRecord(BaseModel):
    """The journal entry of one step.

    Attributes:
        input: The checksum of the input that the step last worked on.
        seconds: The duration of the last attempt.
        attempts: The number of attempts in the last run.
        acted: How often the step has changed the node since the installation.
        unfinished: An action began and did not return.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    state: StepState = "pending"
    input: str = ""
    started: datetime | None = None
    finished: datetime | None = None
    seconds: float = 0.0
    reason: str = ""
    attempts: int = 0
    acted: int = 0
    unfinished: bool = False


class _Content(BaseModel):
    model_config = ConfigDict(extra="forbid")

    schema_version: Literal[1] = 1
    steps: dict[str, StepRecord] = {}


class StepJournal:
    """The records of all steps. Each change is written at once, unless the disk is full."""

    def __init__(self, path: Path) -> None:
        """Read the journal. A damaged file is renamed, because the node's state is what counts."""
        self.path = path
        self._content = _read(path)

    def record(self, step: str) -> StepRecord:
        """Return the step's record, which is empty if it has never run."""
        return self._content.steps.get(step, StepRecord())

    def begin(self, step: str, checksum: str) -> None:
        """Record that the step is about to act on this input."""
        before = self.record(step)
        self._change(
            step,
            state="in progress",
            input=checksum,
            started=datetime.now(UTC),
            finished=None,
            reason="",
            acted=before.acted + 1,
            unfinished=True,
        )

    def acted(self, step: str) -> None:
        """Record that the step's action has finished."""
        self._change(step, unfinished=False)

    def done(self, step: str, checksum: str, seconds: float, attempts: int, note: str) -> None:
        """Record that the step is verified. An unchanged result is not written again."""
        before = self.record(step)
        if (before.state, before.input, before.reason) == ("done", checksum, note):
            return
        self._change(step, input=checksum, **_end("done", seconds, attempts, note))

    def failed(
        self,
        step: str,
        state: Literal["failed", "waiting"],
        seconds: float,
        attempts: int,
        reason: str,
    ) -> None:
        """Record a failed attempt and its reason."""
        self._change(step, **_end(state, seconds, attempts, reason))

    def _change(self, step: str, **update: object) -> None:
        record = self.record(step).model_copy(update=update)
        self._content = _Content(steps={**self._content.steps, step: record})
        text = self._content.model_dump_json(indent=2) + "\n"
        try:
            write_atomically(self.path, text)
        except OSError as error:
            # The steps must still run on a full disk. The status remains available in /run.
            log.error("the journal cannot be written: %s", error.strerror)


def _end(state: StepState, seconds: float, attempts: int, reason: str) -> dict[str, object]:
    return {
        "state": state,
        "finished": datetime.now(UTC),
        "seconds": round(seconds, 3),
        "attempts": attempts,
        "reason": reason,
    }


def _read(path: Path) -> _Content:
    try:
        return _Content.model_validate_json(path.read_bytes())
    except FileNotFoundError:
        return _Content()
    except ValidationError:
        aside = path.with_suffix(".damaged")
        os.replace(path, aside)
        log.warning("the journal is damaged and was moved to %s", aside)
        return _Content()
