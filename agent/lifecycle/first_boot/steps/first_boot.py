"""The first-boot step: waits for the answer file's first-boot program to succeed.

The installer wrote a systemd unit that runs the program with a timeout. The unit deletes the
program once it exits with status 0, and otherwise runs it again at the next boot.
"""

from __future__ import annotations

from pathlib import Path

from agent.core.errors import OperatorRequiredError, TransientError
from agent.lifecycle.first_boot.step import Step
from agent.node.config import FIRST_BOOT, FIRST_BOOT_UNIT, FirstBootOrdering
from agent.node.systemd import Systemd

UNITS = (FIRST_BOOT_UNIT,)


class FirstBootScriptStep(Step):
    """Done when the program has been deleted, which means that it succeeded."""

    name = "first-boot"

    def __init__(
        self,
        ordering: FirstBootOrdering,
        systemd: Systemd,
        needs: tuple[str, ...],
        program: Path = FIRST_BOOT,
    ) -> None:
        """`needs` are the steps that the program waits for if its ordering is "fully-up"."""
        self.ordering = ordering
        self.systemd = systemd
        self.needs = needs if ordering == "fully-up" else ()
        self.program = program

    def desired(self) -> object:
        return {"ordering": self.ordering}

    def observe(self) -> tuple[str, ...]:
        return ("the program has not succeeded yet",) if self.program.exists() else ()

    def act(self) -> None:
        # After a failure in this boot, only an administrator restarts the program.
        if self.program.exists():
            (unit,) = self.systemd.units(UNITS)
            if unit.settled and unit.active_state == "inactive":
                self.systemd.bring_up(UNITS)

    def prove(self) -> str:
        if not self.program.exists():
            return ""
        (unit,) = self.systemd.settle(UNITS)
        if not unit.settled:
            raise TransientError("the program is still running", hint=f"journalctl -fu {unit.name}")
        if self.program.exists():
            raise OperatorRequiredError(
                f"the program failed: {self.systemd.ending(unit.name)}",
                hint=f"see: journalctl -b -u {unit.name} - it runs again at the next boot, "
                f"or now with: systemctl restart {unit.name} slipway-agent",
            )
        return ""
