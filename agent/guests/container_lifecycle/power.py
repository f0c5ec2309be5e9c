"""Plans to start, stop and reboot a container: through Pacemaker if it is HA-managed."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial

from agent.cluster.pacemaker.guard import plan_target_role
from agent.core.command_plan import Command
from agent.core.errors import CommandFailed, ErrorCode
from agent.core.wait import wait_until
from agent.guest_model.metadata import read_metadata
from agent.guests import power
from agent.guests.container_lifecycle.definition import Container
from agent.guests.containers import lxc, plan, query
from agent.guests.containers.model import ContainerError
from agent.guests.containers.state import FROZEN, RUNNING
from agent.guests.definitions.model import make_guest_key
from agent.guests.ha.query import read_placement

# A little more than the timeouts of Pacemaker's operations.
HA_SECONDS = {"started": 240, "stopped": 960}


def plan_start(container: Container) -> list[Command]:
    """Plan to start a container. The plan ends when its init is running."""
    name = container.name
    if read_metadata(container.config).template:
        raise ContainerError(
            f"the container {name} is a template, which cannot start",
            hint=f"Clone it, or run: slipway container template {name} --undo",
            code=ErrorCode.CONFLICT,
        )
    repair = plan.plan_undo_interrupted_rollback(container.seen, container.volumes)
    if container.resource:
        return [*repair, *plan_ha_state(name, container.resource, "started")]
    return [*repair, *power.plan_container_start(name)]


def plan_stop(
    name: str, *, force: bool = False, timeout: int | None = None, kill: bool = True
) -> list[Command]:
    """Plan to stop a container. Its storage is not read, because that may be the reason."""
    resource = power.find_resource("container", name)
    seconds = timeout or lxc.STOP_TIMEOUT_SECONDS
    shutdown = lxc.plan_lxc_shutdown(name, seconds, kill=kill)
    stop = lxc.plan_lxc_stop(name, force=True) if force else shutdown
    if resource:
        disable, wait = plan_ha_state(name, resource, "stopped")
        kills = force or (kill and timeout)
        return [disable, *([replace(stop, may_fail=True)] if kills else []), wait]
    query.find_metadata(name, query.read_configuration(name))
    if not kill and not force:
        stop = replace(stop, guard=partial(_explain_timeout, name, seconds))
    # A frozen container would ignore the request until the timeout.
    is_frozen = not force and query.read_configuration(name) and query.read_state(name) == FROZEN
    return [*([lxc.plan_lxc_unfreeze(name)] if is_frozen else []), stop]


def _explain_timeout(name: str, seconds: int, stop: Callable[[], object]) -> None:
    """lxc-stop fails without a message."""
    try:
        stop()
    except CommandFailed as error:
        if query.read_state(name) != RUNNING:
            raise
        raise ContainerError(
            f"the container {name} has not shut down within {seconds} seconds, and keeps running",
            hint=f"To kill it, run: slipway container stop {name} --force",
            code=ErrorCode.FAILED,
        ) from error


def plan_reboot(container: Container, timeout: int | None = None) -> list[Command]:
    """Plan to stop and start a running container, which applies all pending changes."""
    check_state(container, "RUNNING")
    first, *stop = plan_stop(container.name, timeout=timeout)
    if container.resource:
        first = replace(first, undo=plan_target_role(container.resource, started=True).argv)
    return [first, *stop, *plan_start(container)]


def check_state(container: Container, wanted: str) -> None:
    """Raise ContainerError unless the container has this LXC state."""
    if container.seen.state != wanted:
        word = "suspended" if wanted == FROZEN else wanted.lower()
        raise ContainerError(
            f"the container {container.name} is not {word} but {container.seen.state}",
            code=ErrorCode.CONFLICT,
        )


def plan_ha_state(name: str, resource: str, state: str) -> tuple[Command, Command]:
    """Plan to have Pacemaker start or stop a container, and to wait until it has done so."""
    wait = Command(("crm_resource", "--wait"), call=partial(_wait_for, name, state))
    return plan_target_role(resource, started=state == "started"), wait


def _wait_for(name: str, state: str) -> None:
    def is_reached() -> bool:
        place = read_placement(make_guest_key("container", name))
        if state == "stopped":
            return place is None or (place.node is None and place.state in ("stopped", "failed"))
        return place is not None and place.state == state

    what = f"Pacemaker to report the container {name} as {state}"
    wait_until(is_reached, HA_SECONDS[state], what, pause=1, eager=True)
