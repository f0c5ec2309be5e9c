"""Changes a VM's CD drives, the drive of its seed, and the options of its disks, by slot."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from agent.access.node_access import check_own_disk
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.cloud_init import with_cloud_init
from agent.guest_model.disks import list_disks, without_disk
from agent.guest_model.drives import (
    DriveOptions,
    list_drives,
    with_cd_drive,
    with_drive_options,
    with_slot,
)
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import with_detached
from agent.guests.images.lookup import find_iso
from agent.guests.vm import cloud_init
from agent.guests.vm.definition import Edit
from agent.guests.vm.model import DriveChange
from agent.storage.sources import DeviceSource


def prepare_drives_edit(changes: Mapping[str, DriveChange | None]) -> Edit:
    """Find the ISOs of the changes, and return their change of the definition."""
    media = {
        change.iso: DeviceSource(str(find_iso(change.iso)), format="raw")
        for change in changes.values()
        if change and change.iso
    }
    return partial(_apply, changes, media)


def _apply(
    changes: Mapping[str, DriveChange | None], media: Mapping[str, DeviceSource], vm: Vm
) -> Vm:
    # The seed moves first, which keeps its settings and frees its previous slot.
    for slot in (slot for slot, change in changes.items() if change and change.seed):
        vm = _with_seed_at(vm, slot)
    for slot, change in changes.items():
        if change is None:
            vm = _without_medium_drive(vm, slot)
            continue
        if change.iso is not None:
            if (old := list_drives(vm).get(slot)) is None or old.kind != "cdrom":
                vm = with_cd_drive(_without_medium_drive(vm, slot), slot)
            vm = vm.with_source(list_drives(vm)[slot].target, media.get(change.iso))
        if change.options:
            if (drive := list_drives(vm).get(slot)) is None:
                raise SlipwayError(
                    f"the VM {vm.name} has no drive {slot}", code=ErrorCode.NOT_FOUND
                )
            vm = with_owned_options(vm, drive.target, change.options)
    return vm


def with_owned_options(vm: Vm, target: str, options: DriveOptions) -> Vm:
    """Replace a drive's options. A disk that becomes read-only still belongs to the VM."""
    disks = [disk for disk in list_disks(vm) if disk.target == target]
    if disks and disks[0].read_only and not options.read_only:
        check_own_disk(vm, disks[0], "permitting writes to")
    own = [disk.source for disk in disks if disk.is_own]
    vm = with_drive_options(vm, target, options)
    return with_detached(vm, lambda _: True, *own) if options.read_only else vm


def _with_seed_at(vm: Vm, slot: str) -> Vm:
    if (old := list_drives(vm).get(slot)) and old.kind != "seed":
        vm = _without_medium_drive(vm, slot)
    vm = cloud_init.with_values(vm, {"enabled": True})
    seed = next(drive for drive in list_drives(vm).values() if drive.kind == "seed")
    return with_slot(vm, seed.target, slot)


def _without_medium_drive(vm: Vm, slot: str) -> Vm:
    drive = list_drives(vm).get(slot)
    if drive is None:
        return vm
    if drive.kind == "disk":
        raise SlipwayError(
            f"{slot} of the VM {vm.name} is a disk",
            hint=f"Detach it first: slipway vm disk detach {vm.name} {drive.target}",
            code=ErrorCode.CONFLICT,
        )
    return with_cloud_init(vm, None) if drive.kind == "seed" else without_disk(vm, drive.target)
