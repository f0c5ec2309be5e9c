"""Starts, stops and reboots a VM, and waits until that has happened."""

from __future__ import annotations

from dataclasses import replace

from agent.core.command_plan import Command, command
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.progress import report_note
from agent.core.wait import poll_until
from agent.guests import power, shutdown
from agent.guests.definitions.model import make_guest_key
from agent.guests.ha.model import parse_ha_resources
from agent.guests.ha.query import read_cib, read_placement
from agent.guests.power import VIRSH
from agent.guests.vms.definition import VmState, read_vm
from agent.guests.vms.details import list_pending_changes
from agent.guests.vms.model import STOP_SECONDS
from agent.node import hypervisor

# Pacemaker's timeouts for these actions, and the time to schedule them.
HA_SECONDS = {"started": 330, "stopped": 930}
HA_POLL_SECONDS = 1.0


def plan_start(name: str) -> tuple[Command, ...]:
    """Plan to start a VM, unless it runs."""
    if power.find_resource("vm", name):
        return (*power.prepare_power_plan("start", name, "vm"), _plan_ha_wait(name, "started"))
    return () if read_vm(name).running else power.prepare_power_plan("start", name, "vm")


def plan_stop(
    name: str,
    *,
    force: bool = False,
    timeout: int = STOP_SECONDS,
    force_after_timeout: bool = False,
) -> tuple[Command, ...]:
    """Plan to stop a VM, unless it is stopped. Pacemaker has its own timeout."""
    is_running = hypervisor.list_active_vms().get(name)
    # A suspended VM would ignore the request to shut down.
    force = force or (force_after_timeout and not is_running)
    destroy = command(*VIRSH, "destroy", "--domain", name)
    wait = _plan_shutdown_wait(name, timeout, force=force_after_timeout)
    if power.find_resource("vm", name):
        stop = power.prepare_power_plan("stop", name, "vm")
        if force and is_running is not None:
            # The guest may have shut down already, at Pacemaker's request.
            stop += (replace(destroy, may_fail=True),)
        elif force_after_timeout and is_running:
            stop += (wait,)
        return (*stop, _plan_ha_wait(name, "stopped"))
    if read_vm(name).running is None:
        return ()
    if force:
        return (destroy,)
    if not is_running:
        raise SlipwayError(
            f"the VM {name} is suspended, so it cannot shut down",
            hint=f"Run `slipway vm resume {name}` first, or add --force.",
            code=ErrorCode.CONFLICT,
        )
    return command(*VIRSH, "shutdown", "--domain", name), wait


def _plan_shutdown_wait(name: str, timeout: int, *, force: bool) -> Command:
    def wait() -> None:
        if not shutdown.wait_for_shutdown(frozenset([make_guest_key("vm", name)]), timeout):
            return
        late = f"the VM {name} has not shut down within {timeout} seconds"
        if not force:
            raise SlipwayError(
                f"{late}, and keeps running",
                hint=f"To power it off, run: slipway vm stop {name} --force",
            )
        report_note(f"slipway: {late}; powering it off")
        try:
            run([*VIRSH, "destroy", "--domain", name])
        except CommandFailed:
            # The VM may have shut down at the last moment.
            if name in hypervisor.list_active_vms():
                raise

    return Command((*VIRSH, "domstate", "--domain", name), call=wait)


def plan_reboot(
    vm: VmState, *, force: bool = False, timeout: int = STOP_SECONDS
) -> tuple[Command, ...]:
    """Plan a reboot, or with `force` a reset. Only a new QEMU process applies pending changes."""
    require_running(vm)
    if force or not list_pending_changes(vm):
        return (command(*VIRSH, "reset" if force else "reboot", "--domain", vm.name),)
    start = power.prepare_power_plan("start", vm.name, "vm")
    wait = (_plan_ha_wait(vm.name, "started"),) if vm.resource else ()
    return (*plan_stop(vm.name, timeout=timeout), *start, *wait)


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
    if vm.running or (vm.resource and not _is_stopped_by_pacemaker(vm.key)):
        raise SlipwayError(
            f"the VM {vm.name} is running",
            hint=f"Stop it first: slipway vm stop {vm.name}",
            code=ErrorCode.CONFLICT,
        )


def _is_stopped_by_pacemaker(key: str) -> bool:
    resource, placement = parse_ha_resources(read_cib()).get(key), read_placement(key)
    if resource is None or placement is None:
        return False
    return resource.wanted == placement.state == "stopped"


def _plan_ha_wait(name: str, state: str) -> Command:
    def read_state() -> str:
        placement = read_placement(make_guest_key("vm", name))
        return placement.state if placement else "not HA-managed"

    def wait() -> None:
        seen = poll_until(state.__eq__, read_state, HA_SECONDS[state], HA_POLL_SECONDS, eager=True)
        if seen != state:
            raise SlipwayError(
                f"Pacemaker has not {state} the VM {name}; its state is: {seen}",
                hint="Pacemaker keeps trying. For the reason, run: pcs status",
            )

    return Command(("crm_resource", "--wait"), call=wait)
