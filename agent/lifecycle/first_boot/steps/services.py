"""The services step: starts the units of every role and runs their probes."""

from __future__ import annotations

from agent.core.errors import TransientError
from agent.lifecycle.first_boot import probes
from agent.lifecycle.first_boot.step import Step
from agent.node.stack import SoftwareStack
from agent.node.systemd import Systemd


class ServicesStep(Step):
    """Starts all roles together, so that systemd starts their units in parallel."""

    name = "services"

    def __init__(self, stack: SoftwareStack, systemd: Systemd) -> None:
        self.roles = stack.roles
        self.systemd = systemd
        self.units = tuple(unit for role in stack.roles for unit in role.units)

    def desired(self) -> object:
        return [role.model_dump(include={"name", "units", "probes"}) for role in self.roles]

    def observe(self) -> tuple[str, ...]:
        return self.systemd.missing(self.units)

    def act(self) -> None:
        self.systemd.bring_up(self.units)

    def prove(self) -> str:
        self.systemd.prove(self.units)
        failed = [
            f"{role.name}: {line}"
            for role in self.roles
            for line in probes.collect_probe_failures(role.probes)
        ]
        if failed:
            raise TransientError("; ".join(failed))
        return ""
