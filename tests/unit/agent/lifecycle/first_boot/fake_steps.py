"""A node made of words, steps that change it, time that stands still, and power that fails."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from agent.core.errors import FatalError
from agent.lifecycle.first_boot.converge import RetryTiming, StepRunner
from agent.lifecycle.first_boot.journal import StepJournal
from agent.lifecycle.first_boot.plan import StepProgress
from agent.lifecycle.first_boot.step import Step
from tests.unit.fake_time import FakeTime


class PowerCut(BaseException):
    """No program handles it."""


@dataclass
class Power:
    """Fails at the given one of the points that are passed. passed: how many there were."""

    fails_at: int = 0
    passed: int = 0

    def point(self) -> None:
        self.passed += 1
        if self.passed == self.fails_at:
            raise PowerCut


def pace(time: FakeTime, budget: float = 600.0) -> RetryTiming:
    """The longest waits, in this time."""
    return RetryTiming(budget, time.monotonic, time.sleep, jitter=lambda _least, most: most)


class FakeStep(Step):
    """Puts two words into the node, and sees only the first: the second shows in the proof.

    errors: raised by the first tries to prove, one each.
    """

    def __init__(
        self,
        name: str,
        node: set[str],
        *,
        needs: tuple[str, ...] = (),
        errors: tuple[Exception, ...] = (),
        input: str = "input",
        point: Callable[[], None] = lambda: None,
    ) -> None:
        self.name = name
        self.node = node
        self.needs = needs
        self.errors = list(errors)
        self.input = input
        self.point = point

    def desired(self) -> object:
        return self.input

    def observe(self) -> tuple[str, ...]:
        self.point()
        return () if f"{self.name}: seen" in self.node else (f"{self.name}: seen",)

    def act(self) -> None:
        self.point()
        self.node.add(f"{self.name}: seen")
        self.point()
        self.node.add(f"{self.name}: hidden")
        self.point()

    def prove(self) -> str:
        self.point()
        if self.errors:
            raise self.errors.pop(0)
        if f"{self.name}: hidden" not in self.node:
            raise FatalError("half of it is missing")
        return ""


def converge(
    journal: StepJournal, *steps: Step, time: FakeTime | None = None, budget: float = 600.0
) -> Mapping[str, StepProgress]:
    """Run the agent once over these steps."""
    time = time or FakeTime()
    return StepRunner(steps, journal, lambda _progress: None, pace(time, budget)).converge()
