"""The routes that reboot a node, and that start or stop all of its guests."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from agent.api.parameters import Flag, NodeParameters
from agent.api.routing import route
from agent.api.tasks import start_task
from agent.core.caller import Role
from agent.core.operation import ChangeRequest
from agent.guests import node_power
from agent.runtime.dispatch.router import call


class PowerParameters(NodeParameters):
    """What happens to a node."""

    command: Literal["reboot", "shutdown"]


class StartParameters(NodeParameters):
    """The guests to start."""

    force: Flag = Field(False, description="Also start the guests without onboot=1.")


class StopParameters(NodeParameters):
    """The shutdown of a node's guests."""

    timeout: int | None = Field(None, ge=1, le=86400, description="The seconds to shut down.")
    force_stop: Flag = Field(False, alias="force-stop", description="Power off after the timeout.")


@route("POST", "/nodes/{node}/status", Role.ADMINISTRATOR)
def change_node_power(params: PowerParameters) -> None:
    """Reboot a node, or shut it down."""
    is_reboot = params.command == "reboot"
    call(
        node_power.reboot_node if is_reboot else node_power.shut_down_node,
        ChangeRequest(),
        params.node,
    )


@route("POST", "/nodes/{node}/startall", Role.OPERATOR)
def start_all(params: StartParameters) -> str:
    """Start a node's guests that start at boot, in their start order."""
    step = (node_power.start_guests, node_power.StartRequest(all=params.force))
    return start_task("startall", "", params.node, [step])


@route("POST", "/nodes/{node}/stopall", Role.OPERATOR)
def stop_all(params: StopParameters) -> str:
    """Shut down a node's guests, except those that are HA-managed."""
    request = node_power.StopRequest(timeout=params.timeout, force_after_timeout=params.force_stop)
    step = (node_power.stop_guests, request)
    return start_task("stopall", "", params.node, [step])


@route("POST", "/nodes/{node}/suspendall", Role.OPERATOR)
def suspend_all(params: NodeParameters) -> str:
    """Hibernate a node's VMs, except those that are HA-managed."""
    step = (node_power.hibernate_guests, ChangeRequest())
    return start_task("suspendall", "", params.node, [step])
