"""The templates step: starts the download of the configured container templates.

A separate unit downloads them and retries until it succeeds, so an unreachable source does not keep
the node from becoming ready.
"""

from __future__ import annotations

from agent.core.wait import poll_until
from agent.guests.templates.store import TemplateStore
from agent.lifecycle.first_boot.step import Step
from agent.node.config import TemplateConfig as Wanted
from agent.node.systemd import Systemd

UNITS = ("slipway-templates.service",)
WAIT_SECONDS = 60.0
# systemd's sub-states of a service that has failed and will be restarted.
RESTARTING_STATES = ("auto-restart", "auto-restart-queued")


class TemplatesStep(Step):
    """Waits a limited time for the templates that the answer file lists."""

    name = "templates"
    needs = ("network",)

    def __init__(
        self,
        wanted: Wanted,
        systemd: Systemd,
        store: TemplateStore,
        wait_seconds: float = WAIT_SECONDS,
    ) -> None:
        self.wanted = wanted
        self.systemd = systemd
        self.store = store
        self.wait_seconds = wait_seconds

    def desired(self) -> object:
        return self.wanted.model_dump(mode="json")

    def observe(self) -> tuple[str, ...]:
        return tuple(f"the template {name} is missing" for name in self._missing())

    def act(self) -> None:
        self.systemd.bring_up(UNITS)

    def prove(self) -> str:
        poll_until(bool, lambda: not self._missing() or self._failed(), self.wait_seconds)
        if missing := self._missing():
            return f"not downloaded yet: {', '.join(missing)}; see: journalctl -b -u {UNITS[0]}"
        return ""

    def _failed(self) -> bool:
        (unit,) = self.systemd.units(UNITS)
        return unit.active_state == "failed" or unit.sub_state in RESTARTING_STATES

    def _missing(self) -> tuple[str, ...]:
        return tuple(name for name in self.wanted.fetch if not self.store.find(name))
