"""Reboots and hibernates a VM, and checks whether it runs."""

from __future__ import annotations

from functools import partial

from agent.core.command_plan import Command, command
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.hardware import read_hardware
from agent.guest_model.parts import DeviceKind
from agent.guests import power
from agent.guests.driver import Shutdown
from agent.guests.vm.definition import VmState
from agent.guests.vm.model import STOP_SECONDS
from agent.guests.vm.pending import list_pending_changes
from agent.ha.model import parse_ha_resources
from agent.ha.query import read_placement
from agent.node.hypervisor import SAVED_VMS, make_vm_argv
from agent.storage import space

# Pacemaker's timeouts for these actions, and the time to schedule them.
HA_SECONDS = {"started": 330, "stopped": 930}


def plan_reboot(
    vm: VmState, *, force: bool = False, timeout: int = STOP_SECONDS
) -> tuple[Command, ...]:
    """Plan a reboot, or with `force` a reset. Only a new QEMU process applies pending changes."""
    require_running(vm)
    if force or not list_pending_changes(vm):
        return (command(*make_vm_argv("reset" if force else "reboot", vm.name)),)
    return power.plan_restart("vm", vm.name, Shutdown(timeout=timeout), vm.cluster)


def plan_hibernation(vm: VmState) -> Command:
    """Plan to save a running VM's RAM in libvirt's directory. Raises SlipwayError."""
    require_running(vm)
    running = vm.running or vm.stored
    devices = running.parts_of(
        DeviceKind.HOST_DEVICE, DeviceKind.MAPPING, DeviceKind.SHARED_DIRECTORY
    )
    if vm.resource or devices:
        reason = "it is HA-managed" if vm.resource else f"it has the {devices[0]}"
        message = f"the VM {vm.name} cannot hibernate, because {reason}"
        raise SlipwayError(message, code=ErrorCode.CONFLICT)
    disk = space.Destination("the node's system disk", partial(space.measure_folder, SAVED_VMS))
    save = command(*make_vm_argv("managedsave", vm.name, "--running"))
    return disk.guard(save, read_hardware(running).memory_bytes)


def require_running(vm: VmState) -> None:
    """Raise SlipwayError if the VM is stopped."""
    if vm.running is None:
        raise SlipwayError(
            f"the VM {vm.name} is not running",
            hint=f"To start it, run: slipway vm start {vm.name}",
            code=ErrorCode.CONFLICT,
        )


def require_stopped(vm: VmState) -> None:
    """Raise SlipwayError if the VM runs, or if Pacemaker is running or starting it elsewhere."""
    if vm.running or (vm.resource and not _is_stopped_by_pacemaker(vm)):
        raise SlipwayError(
            f"the VM {vm.name} is running",
            hint=f"Stop it first: slipway vm stop {vm.name}",
            code=ErrorCode.CONFLICT,
        )


def _is_stopped_by_pacemaker(vm: VmState) -> bool:
    resource = parse_ha_resources(vm.cluster.configuration).get(vm.key)
    placement = read_placement(vm.key, vm.cluster)
    if resource is None or placement is None:
        return False
    return resource.wanted == placement.state == "stopped"
