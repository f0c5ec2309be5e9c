"""Finds and lists the disks of a VM."""

from __future__ import annotations

from contextlib import suppress
from typing import Literal

from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.disks import Disk, list_disks
from agent.guest_model.excluded_disks import list_excluded_disks
from agent.guest_model.volume_record import read_volume_record
from agent.guests.vm.definition import VmState
from agent.guests.vm.disks.model import DiskRow
from agent.guests.vm.disks.ownership import list_attached_disks
from agent.storage.sources import DeviceSource
from agent.storage.volumes.query import NodeStorages


def find_disk(vm: VmState, target: str) -> Disk:
    """Return a disk, as the VM has it now. Raises SlipwayError."""
    found = [disk for disk in list_attached_disks(vm) if disk.target == target]
    if len(found) > 1:
        raise SlipwayError(
            f"the disk {target} gets another source at the next start of {vm.name}",
            hint=f"Stop the VM first: slipway vm stop {vm.name}",
            code=ErrorCode.CONFLICT,
        )
    if not found:
        raise SlipwayError(
            f"the VM {vm.name} has no disk {target}",
            hint=f"To list its disks, run: slipway vm disk list {vm.name}",
            code=ErrorCode.NOT_FOUND,
        )
    return found[0]


def is_open(vm: VmState, disk: Disk) -> bool:
    """Return whether QEMU has the disk open."""
    return vm.running is not None and disk in list_disks(vm.running)


def list_detached(vm: VmState) -> tuple[DeviceSource, ...]:
    """Return the disks that the VM keeps, but that no drive has now or at the next start."""
    attached = {disk.source for disk in list_attached_disks(vm)}
    return tuple(x for x in read_volume_record(vm.stored).detached if x not in attached)


def find_detached(vm: VmState, name: str, storages: NodeStorages) -> DeviceSource | None:
    """Return the detached disk that the list of disks shows with this name."""
    return next((x for x in list_detached(vm) if _describe(x, storages).volume == name), None)


def list_disk_rows(vm: VmState, storages: NodeStorages) -> tuple[DiskRow, ...]:
    """Describe the VM's disks, also those whose storage is not available."""
    rows, stored = [], {(disk.target, disk.source) for disk in list_disks(vm.stored)}
    for disk in list_attached_disks(vm):
        state: Literal["attached", "attaching", "detaching"] = "attached"
        if (disk.target, disk.source) not in stored:
            state = "detaching"
        elif vm.running and not is_open(vm, disk):
            state = "attaching"
        is_saved = disk.target not in list_excluded_disks(vm.stored)
        drive = {"target": disk.target, "bus": disk.bus, "state": state, "backup": is_saved}
        rows.append(_describe(disk.source, storages).model_copy(update=drive))
    return (*rows, *(_describe(source, storages) for source in list_detached(vm)))


def _describe(source: DeviceSource, storages: NodeStorages) -> DiskRow:
    volume = seen = None
    with suppress(SlipwayError):
        volume = storages.find_volume(source)
        seen = volume.inspect()
    return DiskRow(
        target="",
        bus="",
        volume=str(volume or source),
        storage=volume.storage if volume else "",
        format=source.format,
        size_bytes=seen.size if seen else None,
        shared=volume is not None and volume.shared,
        state="detached",
    )
