"""Decides which step runs next, and whether it must act. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from agent.core.obstacle import ProblemWithRemedy
from agent.lifecycle.first_boot.journal import StepRecord, StepState


@dataclass(frozen=True)
class StepProgress:
    """The state of a step in the current run of the agent.

    Attributes:
        reason: Why the step is not done or, if it is, a note for the administrator.
        seconds: The duration of the last attempt.
        attempts: The number of attempts in this run.
        retry_at: The monotonic time of the next attempt; None if a retry cannot help.
        obstacle: The error of the last attempt, with its hint in a separate field.
    """

    state: StepState = "pending"
    reason: str = ""
    seconds: float = 0.0
    attempts: int = 0
    retry_at: float | None = 0.0
    obstacle: ProblemWithRemedy | None = None


@dataclass(frozen=True)
class StepDependencies:
    """A step's name and the steps that it depends on."""

    name: str
    needs: tuple[str, ...] = ()


def choose_next_step(
    orders: Sequence[StepDependencies], progress: Mapping[str, StepProgress], now: float
) -> tuple[str, float] | None:
    """Return the next step and its earliest start time, or None if no step can run.

    Steps are ordered by due time, then by fewest attempts, then as given. A step does not run until
    its dependencies are done.
    """
    candidates = [
        (max(now, retry_at), progress[order.name].attempts, position, order.name)
        for position, order in enumerate(orders)
        if progress[order.name].state != "done"
        and (retry_at := progress[order.name].retry_at) is not None
        and all(progress[need].state == "done" for need in order.needs)
    ]
    if not candidates:
        return None
    instant, _, _, name = min(candidates)
    return name, instant


def find_reasons_to_run_step(
    record: StepRecord, checksum: str, missing: Sequence[str]
) -> tuple[str, ...]:
    """Return why the step must act. Without a reason, it only needs to be verified."""
    reasons = list(missing)
    if record.unfinished:
        reasons.append("its last action did not finish")
    if record.input not in ("", checksum):
        reasons.append("its input has changed")
    return tuple(reasons)


def compute_backoff_limit(attempts: int, *, base: float = 2.0, cap: float = 60.0) -> float:
    """Return the maximum delay before the next attempt, which doubles up to `cap` seconds."""
    return float(min(cap, base * 2 ** min(attempts - 1, 16)))
