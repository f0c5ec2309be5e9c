"""The operations on a VM's disks."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from agent.access.node_access import check_own_disk, require_cluster_administrator
from agent.access.scopes import VM
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan, operation
from agent.guest_model.excluded_disks import with_exclusion
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import (
    read_volume_record,
    update_volume_record,
    with_detached,
)
from agent.guests.devices.disks import check_whole_disk
from agent.guests.metadata import check_unprotected
from agent.guests.vm.definition import VmState, inspect_vm, lock_vm, plan_definition_change
from agent.guests.vm.disks import checks, model, query
from agent.guests.vm.disks.allocation import plan_allocation
from agent.guests.vm.disks.attachment import choose_drive, plan_attach, plan_detach
from agent.guests.vm.disks.changes import apply_with_new_volumes
from agent.guests.vm.disks.ha import apply_disk_change
from agent.guests.vm.disks.move import move_disk
from agent.guests.vm.disks.ownership import (
    check_exclusive,
    is_managed,
    list_attached_disks,
    list_owned_sources,
    plan_delete_or_keep,
)
from agent.guests.vm.model import VmQuery, locate_vm
from agent.node.guest_lock import lock_guests
from agent.node.hypervisor import make_vm_argv
from agent.storage.sources import DeviceSource
from agent.storage.volumes.images import ImageVolume
from agent.storage.volumes.model import QCOW2, RAW, Volume
from agent.storage.volumes.query import (
    DEFAULT_STORAGE,
    NodeStorages,
    inspect_existing,
    read_storages,
)

ADMINISTRATOR = Role.ADMINISTRATOR


@operation("vm.disk.list", role=Role.VIEWER, changes=False, locate=locate_vm, scope=VM)
def list_vm_disks(request: VmQuery, cluster: ClusterSnapshot) -> tuple[model.DiskRow, ...]:
    """List a VM's disks, including detached ones."""
    return query.list_disk_rows(inspect_vm(request.name, cluster), read_storages())


@operation("vm.disk.add", role=ADMINISTRATOR, changes=True, task=True, locate=locate_vm, scope=VM)
def add_disk(request: model.AddRequest, cluster: ClusterSnapshot) -> Plan:
    """Give a VM a new disk, which is empty or a copy of a cloud image."""
    with lock_vm(request.name, "vm disk add", cluster, skip=request.dry_run) as vm:
        checks.check_settled(vm, libvirt_snapshots=True)
        storages = read_storages()
        drive = choose_drive(vm, request.bus, request.slot, request.options)
        storage = request.storage or _choose_storage(vm, storages)
        new = plan_allocation(storages, storage, request, vm.name, drive.target)
        volume, create = new.volume, new.commands
        attach, dry_run = plan_attach(vm, volume, drive), request.dry_run
        add = partial(apply_with_new_volumes, [vm.name], [volume], create, attach, dry_run=dry_run)
        return apply_disk_change(vm, add, gained=[volume], dry_run=dry_run)


def _choose_storage(vm: VmState, storages: NodeStorages) -> str:
    volumes = (storages.find_volume(disk.source) for disk in list_attached_disks(vm))
    return next((each.storage for each in volumes if is_managed(each)), DEFAULT_STORAGE)


@operation("vm.disk.attach", role=ADMINISTRATOR, changes=True, locate=locate_vm, scope=VM)
def attach_disk(request: model.AttachRequest, cluster: ClusterSnapshot) -> Plan:
    """Give a VM an existing volume, a LUN or a disk of the node."""
    with lock_vm(request.name, "vm disk attach", cluster, skip=request.dry_run) as vm:
        checks.check_settled(vm, libvirt_snapshots=True)
        storages = read_storages()
        volume = _find_free_volume(vm, request, storages)
        inspect_existing(volume)
        check_exclusive(vm, [volume])
        drive = choose_drive(vm, request.bus, request.slot, request.options)
        plan = (*volume.plan_open(), *plan_attach(vm, volume, drive))
        attach = partial(apply_plan, plan, dry_run=request.dry_run, undo=True)
        return apply_disk_change(vm, attach, gained=[volume], dry_run=request.dry_run)


def _find_free_volume(vm: VmState, request: model.AttachRequest, storages: NodeStorages) -> Volume:
    if source := query.find_detached(vm, request.volume, storages):
        return storages.find_volume(source)
    require_cluster_administrator("attaching a volume that is not a detached disk of the VM")
    storage, _, name = request.volume.partition("/")
    form = request.format or (QCOW2 if name.endswith(f".{QCOW2}") else RAW)
    if storage:
        volume = storages.get_volume(storage, name, form)
    else:
        volume = storages.find_volume(DeviceSource(check_whole_disk(request.volume), format=RAW))
    sources = (*list_owned_sources(vm), *(disk.source for disk in list_attached_disks(vm)))
    if any(volume.is_at(source) for source in sources):
        raise SlipwayError(f"the VM {vm.name} already uses {volume}", code=ErrorCode.CONFLICT)
    return volume


@operation(
    "vm.disk.resize", role=ADMINISTRATOR, changes=True, task=True, locate=locate_vm, scope=VM
)
def resize_disk(request: model.ResizeRequest, cluster: ClusterSnapshot) -> Plan:
    """Enlarge a disk. A running guest sees the new size at once."""
    with lock_vm(request.name, "vm disk resize", cluster, skip=request.dry_run) as vm:
        disk = query.find_disk(vm, request.disk)
        checks.check_settled(vm, libvirt_snapshots=True)
        checks.check_plain(disk)
        check_own_disk(vm.stored, disk, "resizing")
        volume = read_storages().find_volume(disk.source)
        seen = inspect_existing(volume)
        usable = seen.unzeroed or seen.size
        size = volume.round_size(request.size_bytes + (usable if request.relative else 0))
        if size < seen.size:
            raise SlipwayError(
                f"{disk.target} has {seen.size} bytes, and shrinking it would erase data",
                hint="To add space, give a larger size, or one such as +10G.",
                code=ErrorCode.INVALID,
            )
        check_exclusive(vm, [volume])
        grow = volume.plan_grow(seen, size) if size > usable else volume.plan_open()
        if query.is_open(vm, disk):
            # QEMU enlarges an image itself. For a device, this tells the guest.
            notify = make_vm_argv(
                "blockresize", vm.name, "--path", disk.target, "--size", f"{size}B"
            )
            grow = (*(() if isinstance(volume, ImageVolume) else grow), Command(notify))
        return apply_plan(grow, dry_run=request.dry_run)


@operation("vm.disk.set", role=ADMINISTRATOR, changes=True, locate=locate_vm, scope=VM)
def change_disk(request: model.SetDiskRequest, cluster: ClusterSnapshot) -> Plan:
    """Exclude a disk from backups, or include it again."""
    with lock_vm(request.name, "vm disk set", cluster, skip=request.dry_run) as vm:
        target = query.find_disk(vm, request.disk).target
        edit = partial(with_exclusion, target=target, excluded=not request.backup)
        return apply_plan(plan_definition_change(vm, edit), dry_run=request.dry_run, undo=True)


@operation("vm.disk.move", role=ADMINISTRATOR, changes=True, task=True, locate=locate_vm, scope=VM)
def move_vm_disk(request: model.MoveRequest, cluster: ClusterSnapshot) -> Plan:
    """Move a disk to another storage, also while the VM runs."""
    with lock_vm(request.name, "vm disk move", cluster, skip=request.dry_run) as vm:
        return move_disk(vm, request)


@operation(
    "vm.disk.detach", role=ADMINISTRATOR, changes=True, task=True, locate=locate_vm, scope=VM
)
def detach_disk(request: model.DetachRequest, cluster: ClusterSnapshot) -> Plan:
    """Remove a disk from a VM, which keeps its volume."""
    with lock_vm(request.name, "vm disk detach", cluster, skip=request.dry_run) as vm:
        checks.check_settled(vm, libvirt_snapshots=not request.for_deletion)
        disk = query.find_disk(vm, request.disk)
        if request.for_deletion:
            checks.check_in_no_snapshot(vm, read_storages().find_volume(disk.source))
        # Outside HA, a disk can be detached while its storage is not available.
        lost = [read_storages().find_volume(disk.source)] if vm.resource else []
        detach = partial(apply_plan, plan_detach(vm, disk), dry_run=request.dry_run, undo=True)
        return apply_disk_change(vm, detach, lost=lost, dry_run=request.dry_run)


@operation(
    "vm.disk.delete", role=ADMINISTRATOR, changes=True, task=True, locate=locate_vm, scope=VM
)
def delete_disk(request: model.VolumeRequest, cluster: ClusterSnapshot) -> Plan:
    """Delete a detached disk. A LUN, or a file outside the storages, is only forgotten."""
    with lock_vm(request.name, "vm disk delete", cluster, skip=request.dry_run) as vm:
        source, volume = _find_releasable(vm, request.volume, read_storages())

        def forget(stored: Vm) -> Vm:
            return with_detached(stored, lambda each: each != source)

        plan = (*plan_delete_or_keep(vm, [volume]), *plan_definition_change(vm, forget))
        return apply_plan(plan, dry_run=request.dry_run)


@operation("vm.disk.reassign", role=ADMINISTRATOR, changes=True, locate=locate_vm)
def reassign_disk(request: model.ReassignRequest, cluster: ClusterSnapshot) -> Plan:
    """Attach a detached disk to another VM, to which it then belongs."""
    verb, skip = "vm disk reassign", request.dry_run
    if request.to == request.name:
        hint = f"Run: slipway vm disk attach {request.name} {request.volume}"
        raise SlipwayError("the disk is this VM's already", hint=hint, code=ErrorCode.INVALID)
    with (
        lock_guests((request.name, request.to), verb, skip=skip),
        lock_vm(request.name, verb, cluster, skip=skip) as old,
        lock_vm(request.to, verb, cluster, skip=skip) as new,
    ):
        source, volume = _find_releasable(old, request.volume, read_storages())
        checks.check_settled(new, libvirt_snapshots=True)
        inspect_existing(volume)
        links = tuple(x for x in read_volume_record(old.stored).links if x.disk == source)

        def link(stored: Vm) -> Vm:
            others = (x for x in read_volume_record(stored).links if x not in links)
            return update_volume_record(stored, links=(*others, *links))

        def forget(stored: Vm) -> Vm:
            return with_detached(stored, lambda each: each != source)

        # After an interruption both VMs have the disk, so neither deletes it.
        plan = [*plan_definition_change(new, link), *volume.plan_open()]
        if not any(volume.is_at(disk.source) for disk in list_attached_disks(new)):
            check_exclusive(old, [volume])
            linked = replace(new, stored=link(new.stored))
            plan += plan_attach(linked, volume, choose_drive(new, request.bus))
        plan += plan_definition_change(old, forget)
        give = partial(apply_plan, plan, dry_run=request.dry_run, undo=True)
        return apply_disk_change(new, give, gained=[volume], dry_run=request.dry_run)


def _find_releasable(vm: VmState, name: str, storages: NodeStorages) -> tuple[DeviceSource, Volume]:
    source = query.find_detached(vm, name, storages)
    if source is None:
        raise SlipwayError(
            f"the VM {vm.name} has no detached disk {name}",
            hint=f"Detach the disk first. To list them, run: slipway vm disk list {vm.name}",
            code=ErrorCode.NOT_FOUND,
        )
    volume = storages.find_volume(source)
    check_unprotected(vm.name, vm.stored)
    checks.check_settled(vm)
    checks.check_in_no_snapshot(vm, volume)
    return source, volume
