"""The driver of VMs."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, command, plan_described_call
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.progress import report_note
from agent.guests import shutdown
from agent.guests.driver import Driver, Shutdown
from agent.guests.model import GuestPowerState
from agent.guests.vm import removal, renaming
from agent.guests.vm.definition import inspect_vm, lock_vm, read_vm
from agent.guests.vm.host_devices import has_other_addresses, update_addresses
from agent.guests.vm.migration.interrupted import settle_departures
from agent.guests.vm.model import STOP_SECONDS
from agent.guests.vm.operations import delete_vm_leftovers
from agent.guests.vm.power import HA_SECONDS, require_running
from agent.node import hypervisor
from agent.ownership.keys import make_guest_key


class _VmDriver(Driver):
    noun, ha_seconds = "VM", HA_SECONDS

    def read_state(self, name: str) -> GuestPowerState:
        if not hypervisor.is_active(name):
            return "stopped"
        return "running" if hypervisor.list_active_vms().get(name) else "paused"

    def lock(
        self, name: str, verb: str, cluster: ClusterSnapshot, *, skip: bool
    ) -> AbstractContextManager[object]:
        return lock_vm(name, f"vm {verb}", cluster, skip=skip)

    def plan_start(self, name: str, _cluster: ClusterSnapshot) -> Sequence[Command]:
        if not has_other_addresses(name):
            return (_virsh("start", name),)
        about = f"give {name} the PCI addresses of this node"
        return plan_described_call(lambda: update_addresses(name), about), _virsh("start", name)

    def plan_power_off(self, name: str) -> Command:
        return _virsh("destroy", name)

    def plan_shutdown(self, name: str, how: Shutdown, *, is_paused: bool) -> Sequence[Command]:
        if is_paused and how.kill and how.timeout:
            return (self.plan_power_off(name),)
        if is_paused:
            raise SlipwayError(
                f"the VM {name} is suspended, so it cannot shut down",
                hint=f"Run `slipway vm resume {name}` first, or add --force.",
                code=ErrorCode.CONFLICT,
            )
        wait = plan_described_call(
            lambda: _wait_for_shutdown(name, how), f"wait until {name} is off"
        )
        return _virsh("shutdown", name), *([wait] if how.wait else [])

    def plan_suspension(self, name: str, cluster: ClusterSnapshot, *, suspended: bool) -> Command:
        require_running(inspect_vm(name, cluster))
        return _virsh("suspend" if suspended else "resume", name)

    def plan_rename(
        self, name: str, new: str, cluster: ClusterSnapshot, *, dry_run: bool
    ) -> Sequence[Command]:
        if hypervisor.is_hibernated(name):
            hint = f"Start it, and then shut it down: slipway vm start {name}"
            raise SlipwayError(f"the VM {name} is hibernated", hint=hint, code=ErrorCode.CONFLICT)
        if not dry_run:
            settle_departures(make_guest_key("vm", name))
        return renaming.plan_local_rename(read_vm(name, cluster), new)

    def plan_deletion(
        self, name: str, cluster: ClusterSnapshot, *, dry_run: bool
    ) -> Sequence[Command]:
        if not dry_run:
            settle_departures(make_guest_key("vm", name))
        return removal.plan_local_deletion(read_vm(name, cluster), delete_vm_leftovers)


def _virsh(verb: str, name: str) -> Command:
    return command(*hypervisor.make_vm_argv(verb, name))


def _wait_for_shutdown(name: str, how: Shutdown) -> None:
    timeout = how.timeout or STOP_SECONDS
    if not shutdown.wait_for_shutdown(frozenset([make_guest_key("vm", name)]), timeout):
        return
    late = f"the VM {name} has not shut down within {timeout} seconds"
    if not how.kill:
        raise SlipwayError(
            f"{late}, and keeps running",
            hint=f"To power it off, run: slipway vm stop {name} --force",
        )
    report_note(f"slipway: {late}; powering it off")
    try:
        run(_virsh("destroy", name).argv)
    except CommandFailed:
        # The VM may have shut down at the last moment.
        if hypervisor.is_active(name):
            raise


DRIVER = _VmDriver()
