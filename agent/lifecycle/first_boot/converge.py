"""Runs the steps until the node matches its configuration.

`agent.lifecycle.first_boot.plan` decides what to do; this module executes, records and reports it.
"""

from __future__ import annotations

import logging
import random
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

from agent.core.errors import FatalError, OperatorRequiredError, SlipwayError
from agent.core.obstacle import describe_error_with_remedy
from agent.lifecycle.first_boot.journal import StepJournal
from agent.lifecycle.first_boot.plan import (
    StepDependencies,
    StepProgress,
    choose_next_step,
    compute_backoff_limit,
    find_reasons_to_run_step,
)
from agent.lifecycle.first_boot.step import Step

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class RetryTiming:
    """The retry timing of a run.

    Attributes:
        budget: Seconds after which no step is retried.
        jitter: Picks a delay between two bounds, so that nodes do not retry simultaneously.
    """

    budget: float = 600.0
    monotonic: Callable[[], float] = time.monotonic
    sleep: Callable[[float], None] = time.sleep
    jitter: Callable[[float, float], float] = random.uniform


class StepRunner:
    """One run of all steps. `progress` holds each step's state by name, in order."""

    def __init__(
        self,
        steps: Sequence[Step],
        journal: StepJournal,
        changed: Callable[[Mapping[str, StepProgress]], None],
        pace: RetryTiming = RetryTiming(),
    ) -> None:
        """`changed` is called whenever the progress changes."""
        self.steps = {step.name: step for step in steps}
        self.journal = journal
        self.changed = changed
        self.pace = pace
        self.progress = {step.name: StepProgress() for step in steps}

    def converge(self) -> Mapping[str, StepProgress]:
        """Run the steps until all are done, an administrator must act, or the budget is spent."""
        orders = [StepDependencies(step.name, step.needs) for step in self.steps.values()]
        end = self.pace.monotonic() + self.pace.budget
        self.changed(self.progress)
        while chosen := choose_next_step(orders, self.progress, self.pace.monotonic()):
            name, instant = chosen
            if instant > end and self.progress[name].attempts:
                break
            self.pace.sleep(max(0.0, instant - self.pace.monotonic()))
            self._try(self.steps[name])
        return self.progress

    def _try(self, step: Step) -> None:
        before = self.progress[step.name]
        attempts = before.attempts + 1
        started = self.pace.monotonic()
        log.info("step %s started", step.name)
        self._set_progress(
            step, StepProgress("in progress", attempts=attempts, obstacle=before.obstacle)
        )
        try:
            note = self._perform(step)
        except Exception as error:
            self._record_failure(step, error, attempts, self.pace.monotonic() - started)
            return
        seconds = self.pace.monotonic() - started
        self.journal.done(step.name, step.checksum(), seconds, attempts, note)
        self._set_progress(step, StepProgress("done", note, seconds, attempts))
        log.info("step %s done (%.1f s)%s", step.name, seconds, f": {note}" if note else "")

    def _perform(self, step: Step) -> str:
        record = self.journal.record(step.name)
        checksum = step.checksum()
        reasons = find_reasons_to_run_step(record, checksum, step.observe())
        if reasons:
            log.info("step %s acts: %s", step.name, "; ".join(reasons))
            self.journal.begin(step.name, checksum)
            step.act()
            self.journal.acted(step.name)
        return step.prove()

    def _record_failure(self, step: Step, error: Exception, attempts: int, seconds: float) -> None:
        state: Literal["failed", "waiting"]
        state = "waiting" if isinstance(error, OperatorRequiredError) else "failed"
        obstacle = describe_error_with_remedy(error)
        reason = str(obstacle)
        retry_at, later = None, ""
        if is_retryable(error):
            limit = compute_backoff_limit(attempts)
            wait = self.pace.jitter(limit / 2, limit)
            retry_at, later = self.pace.monotonic() + wait, f" (retrying in {wait:.0f} s)"
        self.journal.failed(step.name, state, seconds, attempts, reason)
        self._set_progress(step, StepProgress(state, reason, seconds, attempts, retry_at, obstacle))
        log.error("step %s %s: %s%s", step.name, state, reason, later)
        if not isinstance(error, SlipwayError):
            log.debug("step %s", step.name, exc_info=error)

    def _set_progress(self, step: Step, progress: StepProgress) -> None:
        self.progress[step.name] = progress
        self.changed(self.progress)


def is_retryable(error: Exception) -> bool:
    """Return whether a retry can succeed. It cannot after a fatal error or a programming error."""
    return isinstance(error, SlipwayError | OSError) and not isinstance(
        error, FatalError | OperatorRequiredError
    )
