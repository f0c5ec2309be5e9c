"""Plans to attach a volume to a VM, and to detach it."""

from __future__ import annotations

from dataclasses import dataclass, replace

from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import report_note
from agent.guest_model import disks
from agent.guest_model.disks import HOT_PLUG_BUSES, TARGET_PREFIXES, Bus, Disk
from agent.guest_model.drives import (
    DriveOptions,
    choose_place,
    list_drives,
    with_io_thread,
    with_slot,
)
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import with_detached
from agent.guests.vm.definition import VmState, plan_definition_change
from agent.guests.vm.disks import live
from agent.guests.vm.disks.changes import plan_later_change
from agent.guests.vm.disks.ownership import list_attached_disks
from agent.guests.vm.disks.query import is_open
from agent.guests.vm.drives import with_owned_options
from agent.storage.volumes.model import Volume


@dataclass(frozen=True)
class NewDrive:
    """The drive of a disk that is being attached."""

    bus: Bus
    target: str
    slot: str | None = None
    options: DriveOptions | None = None

    def add_to(self, vm: Vm, volume: Volume) -> Vm:
        """Return the definition with this drive. Raises SlipwayError."""
        vm = disks.with_new_disk(vm, volume.source, self.bus, self.target)
        vm = disks.with_cache_mode(vm, self.target, direct=volume.is_direct)
        vm = with_slot(vm, self.target, self.slot) if self.slot else vm
        if self.options is None:
            # A SCSI disk shares the thread of its controller.
            has_thread = self.bus == "virtio" and vm.root.find("iothreads") is not None
            return with_io_thread(vm, self.target) if has_thread else vm
        (chosen,) = (x.options.cache for x in list_drives(vm).values() if x.target == self.target)
        options = self.options.model_copy(update={"cache": self.options.cache or chosen})
        return with_owned_options(vm, self.target, options)


def choose_drive(
    vm: VmState, bus: Bus | None, slot: str | None = None, options: DriveOptions | None = None
) -> NewDrive:
    """Return the drive of a new disk. The guest has a driver for its first disk's bus."""
    taken = disks.list_targets(vm.running) if vm.running else ()
    if slot:
        return NewDrive(*choose_place(vm.stored, slot, taken), slot, options)
    used = [
        each for disk in list_attached_disks(vm) for each in TARGET_PREFIXES if each == disk.bus
    ]
    chosen: Bus = bus or (used[0] if used else "virtio")
    return NewDrive(chosen, disks.find_free_target(vm.stored, chosen, taken), options=options)


def plan_attach(vm: VmState, volume: Volume, drive: NewDrive) -> tuple[Command, ...]:
    """Plan to attach a volume, live if the bus allows it. Raises SlipwayError."""

    def attach(stored: Vm) -> Vm:
        return drive.add_to(with_detached(stored, lambda source: not volume.is_at(source)), volume)

    if not vm.running or not _can_hot_plug(vm, drive.bus, drive.target):
        return plan_definition_change(vm, attach)
    now = drive
    if drive.options and vm.running.root.find("iothreads") is None:
        # The VM gets its I/O thread at its next start.
        now = replace(drive, options=drive.options.model_copy(update={"io_thread": False}))
    plug = live.plan_plug(vm.running, now.add_to(vm.running, volume), drive.bus, drive.target)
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
