"""The time step: starts chrony and waits for the clock to synchronize."""

from __future__ import annotations

from collections.abc import Callable

from agent.core.errors import TransientError
from agent.core.wait import poll_until
from agent.lifecycle.first_boot.step import Step
from agent.node.systemd import Systemd

UNITS = ("chrony.service",)


class TimeStep(Step):
    """Starts chrony, and waits up to `wait_seconds` for synchronization."""

    name = "time"

    def __init__(
        self,
        systemd: Systemd,
        synchronized: Callable[[], bool],
        *,
        required: bool,
        wait_seconds: float,
    ) -> None:
        """If `required` is set, the step fails while the clock is not synchronized."""
        self.systemd = systemd
        self.synchronized = synchronized
        self.required = required
        self.wait_seconds = wait_seconds

    def desired(self) -> object:
        return {"units": UNITS, "required": self.required}

    def observe(self) -> tuple[str, ...]:
        return self.systemd.missing(UNITS)

    def act(self) -> None:
        self.systemd.bring_up(UNITS)

    def prove(self) -> str:
        self.systemd.prove(UNITS)
        synchronized = poll_until(bool, self.synchronized, self.wait_seconds)
        return "" if synchronized else self._not_synchronized()

    def _not_synchronized(self) -> str:
        if self.required:
            raise TransientError(
                "the clock is not synchronized, which a cluster requires",
                hint="to see which time servers respond, run: chronyc sources",
            )
        return "the clock is not synchronized yet"
