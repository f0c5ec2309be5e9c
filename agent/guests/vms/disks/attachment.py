"""Plans to attach a volume to a VM, and to detach it."""

from __future__ import annotations

from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import report_note
from agent.guest_model import disks
from agent.guest_model.disks import HOT_PLUG_BUSES, TARGET_PREFIXES, Bus, Disk
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import with_detached
from agent.guests.vms.definition import VmState, plan_definition_change
from agent.guests.vms.disks import live
from agent.guests.vms.disks.changes import plan_later_change
from agent.guests.vms.disks.ownership import list_attached_disks
from agent.guests.vms.disks.query import is_open
from agent.storages.volumes.model import Volume


def choose_drive(vm: VmState, bus: Bus | None) -> tuple[Bus, str]:
    """Return the bus and target of a new disk. The guest has a driver for its first disk's bus."""
    used = [
        each for disk in list_attached_disks(vm) for each in TARGET_PREFIXES if each == disk.bus
    ]
    chosen: Bus = bus or (used[0] if used else "virtio")
    taken = disks.list_targets(vm.running) if vm.running else ()
    return chosen, disks.find_free_target(vm.stored, chosen, taken)


def plan_attach(vm: VmState, volume: Volume, bus: Bus, target: str) -> tuple[Command, ...]:
    """Plan to attach a volume, live if the bus allows it. Raises SlipwayError."""

    def attach(stored: Vm) -> Vm:
        new = disks.with_new_disk(stored, volume.source, bus, target, shared=volume.shared)
        return with_detached(new, lambda source: not volume.is_at(source))

    is_live = vm.running is not None and _can_hot_plug(vm, bus, target)
    plug = live.plan_plug(vm.running, volume, bus, target) if vm.running and is_live else ()
    return *plug, *plan_definition_change(vm, attach)


def plan_detach(vm: VmState, disk: Disk) -> tuple[Command, ...]:
    """Plan to detach a disk, live if its bus allows it. Raises SlipwayError."""

    def keep(stored: Vm) -> Vm:
        return with_detached(stored, lambda _: True, disk.source) if disk.is_own else stored

    def detach(stored: Vm) -> Vm:
        return disks.without_disk(keep(stored), disk.target)

    if not is_open(vm, disk) or not _can_hot_plug(vm, disk.bus, disk.target):
        return plan_definition_change(vm, detach)
    # The guest may release the disk after the timeout, so the record comes first.
    return (
        *plan_definition_change(vm, keep),
        live.plan_unplug(vm.name, disk.target),
        *plan_later_change(vm, keep, detach),
    )


def _can_hot_plug(vm: VmState, bus: str, target: str) -> bool:
    if bus in HOT_PLUG_BUSES:
        return True
    if vm.resource:
        raise SlipwayError(
            f"the VM {vm.name} is HA-managed and running, and the {bus} bus has no hot-plugging",
            hint=f"Stop it first: slipway vm stop {vm.name}",
            code=ErrorCode.CONFLICT,
        )
    report_note(f"The {bus} bus has no hot-plugging, so {target} changes at the VM's next start.")
    return False
