"""The routes that start, stop, reboot and suspend guests."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import AfterValidator, Field

from agent.api.errors import invalid
from agent.api.guests import GuestRef
from agent.api.lifecycle.guest import (
    GuestParameters,
    Off,
    read_activity,
    refuse,
    refuse_stopped,
    start_guest_task,
)
from agent.api.notices import EITHER, NoEffect, report_no_effect
from agent.api.parameters import Flag
from agent.api.routing import route
from agent.api.steps import Step
from agent.core.caller import Role
from agent.guest_model.lxc.config import STOP_TIMEOUT_SECONDS
from agent.guests.container import model as container
from agent.guests.container import operations as containers
from agent.guests.vm import model as vm
from agent.guests.vm import operations as vms

STATUS = "/nodes/{node}/{type:qemu|lxc}/{vmid}/status"
Timeout = Annotated[
    int,
    Field(ge=0, le=86400, description="The seconds that the guest has to shut down."),
    AfterValidator(lambda seconds: max(seconds, 1)),
]


class PowerParameters(GuestParameters):
    """An action that takes effect at once."""

    skiplock: Annotated[Flag, NoEffect("the task waits for the guest's other tasks", ("0",))] = (
        False
    )
    timeout: Annotated[int | None, NoEffect("Slipway uses its own timeouts")] = Field(None, ge=0)


class ForcedParameters(PowerParameters):
    """An action that never waits for another task."""

    skiplock: Annotated[Flag, NoEffect("the task never waits for another", EITHER)] = False


class StopParameters(ForcedParameters):
    """A power-off."""

    keep_active: Off = Field(False, alias="keepActive")
    overrule_shutdown: Annotated[
        Flag, NoEffect("a power-off always ends a running shutdown", ("1",))
    ] = Field(False, alias="overrule-shutdown")


class ShutdownParameters(PowerParameters):
    """An orderly shutdown."""

    timeout: Timeout | None = None
    force_stop: Flag = Field(False, alias="forceStop", description="Power off after the timeout.")
    keep_active: Off = Field(False, alias="keepActive")


class RebootParameters(GuestParameters):
    """An orderly reboot."""

    timeout: Timeout | None = None


class ResetParameters(ForcedParameters):
    """A reset, which only a VM has."""

    type: Literal["qemu"] = "qemu"


class SuspendParameters(PowerParameters):
    """A suspension."""

    todisk: Flag = Field(False, description="Save a VM's RAM on its node, and stop it.")


class ResumeParameters(PowerParameters):
    """The end of a suspension."""

    nocheck: Off = False


@route("POST", f"{STATUS}/start", Role.OPERATOR)
def start_guest(params: PowerParameters) -> str:
    """Start a guest. The task ends when the guest runs."""
    guest = params.find_guest()
    activity = read_activity(guest)
    if activity.is_active:
        raise refuse(guest, "already running")
    step: Step = (containers.boot_container, container.ContainerRequest(name=guest.name))
    if guest.kind == "vm":
        step = (vms.boot_vm, vm.VmRequest(name=guest.name))
    return start_guest_task(guest, "start", step, node=activity.node)


@route("POST", f"{STATUS}/stop", Role.OPERATOR)
def power_off_guest(params: StopParameters) -> str:
    """Power a guest off at once. An HA-managed guest stays stopped."""
    guest = params.find_guest()
    step: Step = (
        containers.shut_down_container,
        container.StopRequest(name=guest.name, force=True),
    )
    if guest.kind == "vm":
        step = (vms.shut_down_vm, vm.StopRequest(name=guest.name, force=True))
    return _start_stopping(guest, "stop", step)


@route("POST", f"{STATUS}/shutdown", Role.OPERATOR)
def shut_down_guest(params: ShutdownParameters) -> str:
    """Ask a guest to shut down. The task ends when the guest is off."""
    guest = params.find_guest()
    if params.timeout and not params.force_stop and read_activity(guest).is_ha_managed:
        reason = "without forceStop=1, HA powers the guest off after its own timeout"
        report_no_effect(f"timeout={params.timeout}", reason)
    if guest.kind == "vm":
        timeout = params.timeout or vm.STOP_SECONDS
        stop = vm.StopRequest(
            name=guest.name, timeout=timeout, force_after_timeout=params.force_stop
        )
        return _start_stopping(guest, "shutdown", (vms.shut_down_vm, stop))
    timeout = params.timeout or STOP_TIMEOUT_SECONDS
    request = container.StopRequest(
        name=guest.name, timeout=timeout, force_after_timeout=params.force_stop
    )
    return _start_stopping(guest, "shutdown", (containers.shut_down_container, request))


@route("POST", f"{STATUS}/reboot", Role.OPERATOR)
def reboot_guest(params: RebootParameters) -> str:
    """Reboot a guest, and apply its pending changes."""
    guest = _find_active(params)
    request = container.RebootRequest(name=guest.name, timeout=params.timeout)
    step: Step = (containers.reboot_container, request)
    if guest.kind == "vm":
        timeout = params.timeout or vm.STOP_SECONDS
        step = (vms.reboot_running_vm, vm.RebootRequest(name=guest.name, timeout=timeout))
    return start_guest_task(guest, "reboot", step)


@route("POST", "/nodes/{node}/qemu/{vmid}/status/reset", Role.OPERATOR)
def reset_vm(params: ResetParameters) -> str:
    """Reset a VM at once."""
    guest = _find_active(params)
    request = vm.RebootRequest(name=guest.name, force=True)
    return start_guest_task(guest, "reset", (vms.reboot_running_vm, request))


@route("POST", f"{STATUS}/suspend", Role.OPERATOR)
def suspend_guest(params: SuspendParameters) -> str:
    """Pause a guest, or hibernate a VM."""
    guest = _find_active(params)
    if params.todisk:
        if guest.kind != "vm":
            raise invalid("todisk", "only a VM can hibernate")
        return start_guest_task(guest, "suspend", (vms.hibernate_vm, vm.VmRequest(name=guest.name)))
    if guest.kind == "vm":
        return start_guest_task(guest, "pause", (vms.pause_vm, vm.VmRequest(name=guest.name)))
    request = container.ContainerRequest(name=guest.name)
    return start_guest_task(guest, "suspend", (containers.suspend_container, request))


@route("POST", f"{STATUS}/resume", Role.OPERATOR)
def resume_guest(params: ResumeParameters) -> str:
    """Let a suspended guest continue."""
    guest = _find_active(params)
    step: Step = (containers.resume_container, container.ContainerRequest(name=guest.name))
    if guest.kind == "vm":
        step = (vms.continue_vm, vm.VmRequest(name=guest.name))
    return start_guest_task(guest, "resume", step)


def _find_active(params: GuestParameters) -> GuestRef:
    guest = params.find_guest()
    if not read_activity(guest).is_active:
        raise refuse_stopped(guest)
    return guest


def _start_stopping(guest: GuestRef, verb: str, step: Step) -> str:
    """Clients expect an error only from a stopped container. Pacemaker may yet start one."""
    activity = read_activity(guest)
    if guest.kind == "container" and not (activity.is_active or activity.is_ha_managed):
        raise refuse_stopped(guest)
    return start_guest_task(guest, verb, step, node=activity.node)
