"""Reboots a container, and checks its state."""

from __future__ import annotations

from agent.core.command_plan import Command
from agent.core.errors import ContainerError, ErrorCode
from agent.guest_model.lxc.state import FROZEN
from agent.guests import power
from agent.guests.container.definition import Container
from agent.guests.driver import Shutdown

# A little more than the timeouts of Pacemaker's operations.
HA_SECONDS = {"started": 240, "stopped": 960}


def plan_reboot(container: Container, how: Shutdown = Shutdown()) -> list[Command]:
    """Plan to stop and start a running container, which applies all pending changes."""
    check_state(container, "RUNNING")
    return [*power.plan_restart("container", container.name, how, container.cluster)]


def check_state(container: Container, wanted: str) -> None:
    """Raise ContainerError unless the container has this LXC state."""
    if container.seen.state != wanted:
        adjective = "suspended" if wanted == FROZEN else wanted.lower()
        raise ContainerError(
            f"the container {container.name} is not {adjective} but {container.seen.state}",
            code=ErrorCode.CONFLICT,
        )
