"""Something unexpected at one of the planned actions of a command, which runs in this process."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

import pytest

from agent.core import command_plan
from agent.core.errors import CommandFailed

FAILURES = ("fails", "ends badly", "interrupted")
CUTS = ("cut before", "cut after")


class PowerCut(BaseException):
    """Nothing runs after it."""


PROVE, RUN, TAKE_BACK = (
    command_plan._check_preconditions,
    command_plan._run,
    command_plan._StartedStep.undo,
)


@dataclass
class Incident:
    """At the action with this number, from 0: it does nothing, or all, and fails; somebody presses
    Ctrl-C, while it goes on; the power fails; or, whatever else `how` says, `change` has happened
    since it was planned.
    """

    number: int
    how: str
    change: Callable[[], object] = lambda: None
    begun: int = -1
    off: bool = False

    @property
    def happened(self) -> bool:
        return self.begun >= self.number

    def meet(self, function: Callable[[], object]) -> object:
        """Call the function; gives None after a power cut. Raises what it raises."""
        with pytest.MonkeyPatch.context() as patched:
            patched.setattr(command_plan, "_check_preconditions", self._check_preconditions)
            patched.setattr(command_plan, "_run", self._run)
            patched.setattr(
                command_plan._StartedStep, "undo", lambda *given: self._take_back(*given)
            )
            try:
                return function()
            except PowerCut:
                return None

    def _check_preconditions(self, each, runner):
        self.begun += 1
        if self.begun == self.number:
            self.change()
        PROVE(each, runner)

    def _run(self, each, runner):
        if self.begun != self.number or self.how not in (*FAILURES, *CUTS):
            RUN(each, runner)
        elif self.how in FAILURES:
            RUN(each, self._failing(each, runner))
        else:
            if self.how == "cut after":
                RUN(each, runner)
            self.off = True
            raise PowerCut

    def _failing(self, each, runner):
        """Runs the action so, and answers questions."""

        def run(argv, **options):
            if tuple(argv) != each.argv:
                return runner(argv, **options)
            if self.how != "fails":
                runner(argv, **options)
            if self.how == "interrupted":
                raise KeyboardInterrupt
            if options["check"]:
                raise CommandFailed(each.argv, 1, "an accident")
            return None

        return run

    def _take_back(self, begun, runner):
        if not self.off:
            TAKE_BACK(begun, runner)
