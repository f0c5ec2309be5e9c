"""Deletes a snapshot of a VM, or what an interrupted command has left of it."""

from __future__ import annotations

from collections.abc import Iterator

from agent.core.command_plan import Command
from agent.guest_model.disks import Disk, list_disks
from agent.guest_model.volume_record import Snapshot, with_snapshot, without_snapshot
from agent.guests.vm.definition import VmState, plan_definition_change
from agent.guests.vm.disks.live import plan_internal_snapshot
from agent.guests.vm.snapshots.files import plan_delete_work_directory
from agent.storage.volumes.model import QCOW2, Volume
from agent.storage.volumes.query import NodeStorages


def plan_delete_snapshot(
    vm: VmState, snapshot: Snapshot, storages: NodeStorages
) -> tuple[Command, ...]:
    """Plan to mark a snapshot as incomplete on all members, and then to discard it."""
    incomplete = snapshot.model_copy(update={"complete": False})
    return (
        *plan_definition_change(vm, lambda stored: with_snapshot(stored, incomplete)),
        *plan_discard_snapshot(vm, snapshot, storages),
    )


def plan_discard_snapshot(
    vm: VmState, snapshot: Snapshot, storages: NodeStorages
) -> tuple[Command, ...]:
    """Plan to delete the parts that exist. The record goes last, so the command can be repeated."""
    files = [storages.find_volume(file.volume) for file in snapshot.files]
    return (
        *_plan_disks(vm, snapshot, storages),
        *(step for volume in files for step in volume.plan_delete_if_exists()),
        plan_delete_work_directory(vm.stored),
        *plan_definition_change(vm, lambda stored: without_snapshot(stored, snapshot.name)),
    )


def _plan_disks(vm: VmState, snapshot: Snapshot, storages: NodeStorages) -> Iterator[Command]:
    for volume in map(storages.find_volume, snapshot.disks):
        if (seen := volume.inspect()) and snapshot.label in seen.snapshots:
            if disk := find_open_image(vm, volume):
                yield from plan_internal_snapshot(vm.name, disk, snapshot.label, delete=True)
            else:
                yield from volume.plan_delete_snapshot(seen, snapshot.label)


def find_open_image(vm: VmState, volume: Volume) -> Disk | None:
    """Return the running VM's disk on a qcow2 volume, which only its QEMU may change."""
    disks = list_disks(vm.running) if vm.running and volume.format == QCOW2 else ()
    return next((disk for disk in disks if volume.is_at(disk.source)), None)
