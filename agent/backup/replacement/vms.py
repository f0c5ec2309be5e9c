"""Restores a VM's disks beside the present ones, and then switches its definition to them."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

from agent.backup import files
from agent.backup.checksums import verify_checksums
from agent.backup.replacement.disks import explain_kept, plan_report, select_replaced
from agent.backup.restore.model import RestoreChanges
from agent.backup.restore.source import Source
from agent.backup.restore.vms import VmRestore, prepare_vm
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, plan_described_call
from agent.core.errors import SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.progress import listening
from agent.guest_model.disks import list_disks
from agent.guest_model.excluded_disks import list_excluded_disks
from agent.guest_model.images import read_backing_chain
from agent.guest_model.metadata import read_metadata
from agent.guest_model.nics import NicChange, generate_mac, list_nics, with_nic
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import read_volume_record, update_volume_record
from agent.guests.metadata import check_unprotected
from agent.guests.settings import events
from agent.guests.vm import removal
from agent.guests.vm.definition import VmState, lock_vm, plan_definition_change, reread_vm
from agent.guests.vm.disks import checks, ownership
from agent.guests.vm.disks.changes import apply_with_new_volumes
from agent.guests.vm.disks.ha import apply_disk_change, check_can_gain
from agent.guests.vm.disks.orphans import note_volume, noting_creation
from agent.guests.vm.firmware import plan_restore_non_disk_data, replace_firmware_state
from agent.guests.vm.migration.interrupted import settle_departures
from agent.guests.vm.operations import delete_vm_leftovers
from agent.guests.vm.power import require_stopped
from agent.guests.vm.settings import plan_autostart
from agent.ownership.disk_dependencies import DiskUsers
from agent.ownership.identity import GuestId
from agent.ownership.unfinished import forget_own_volumes
from agent.storage.sources import DeviceSource
from agent.storage.volumes.model import QCOW2, Volume
from agent.storage.volumes.query import read_storages


def replace_vm(source: Source, name: str, changes: RestoreChanges, *, dry_run: bool) -> Plan:
    """Give a stopped VM the disks and the definition in a backup. Raises SlipwayError, OSError."""
    with lock_vm(name, "backup replace", ClusterSnapshot(), skip=dry_run) as vm:
        if not dry_run:
            settle_departures(vm.key)
        vm = reread_vm(vm)
        _check_replaceable(vm)
        saved = _read_saved_disks(source, vm.name)
        replaced = _find_replaced(saved, vm)
        present = {x: each.storage for x, each in replaced.items() if ownership.is_managed(each)}
        changes = changes if changes.storage else replace(changes, disk_storages=present)
        owned = ownership.list_owned_sources(vm)
        new = prepare_vm(source, name, changes, dry_run=dry_run, taken=owned)
        check_can_gain(vm, new.volumes)
        switch = _Switch(vm, new, saved, replaced.values())
        if dry_run:
            fills = (step for steps in new.volumes.values() for step in steps)
            return apply_plan(fills, dry_run=True) + switch.apply(dry_run=True)
        verify_checksums(source.backup.path)
        create = [x for each in new.volumes.items() for x in noting_creation(name, *each)]
        use = plan_described_call(lambda: switch.apply(dry_run=False), "use the new volumes")
        try:
            return apply_with_new_volumes([name], new.volumes, create, [use], dry_run=False)
        finally:
            forget_own_volumes(vm.key)


def _check_replaceable(vm: VmState) -> None:
    check_unprotected(vm.name, vm.stored)
    require_stopped(vm)
    # libvirt would apply its saved memory or its snapshots to the new disks.
    checks.check_settled(vm)
    if read_metadata(vm.stored).template:
        sources = ownership.list_owned_sources(vm)
        ownership.check_exclusive(vm, map(read_storages().find_volume, sources))


def _list_included(definition: Vm, stored: Vm) -> dict[str, DeviceSource]:
    excluded = list_excluded_disks(definition, stored)
    return {x.target: x.source for x in list_disks(definition) if x.target not in excluded}


def _read_saved_disks(source: Source, name: str) -> dict[str, DeviceSource]:
    # Early releases left some disks out without recording that.
    with listening(lambda _message: None):
        targets = source.read_disks(source.backup, name)
    saved = _list_included(*files.read_definitions(source.backup.path))
    return {x: each for x, each in saved.items() if x in targets}


def _find_replaced(saved: Mapping[str, DeviceSource], vm: VmState) -> dict[str, Volume]:
    """Return the volumes whose place a saved disk takes, by their targets."""
    owned = ownership.list_owned_sources(vm)
    present = _list_included(vm.stored, vm.stored)
    found = select_replaced(saved, {x: each for x, each in present.items() if each in owned}, owned)
    return {target: read_storages().find_volume(each) for target, each in found.items()}


class _Switch:
    """The change from the present volumes to the restored ones, which is planned in advance."""

    def __init__(
        self,
        vm: VmState,
        new: VmRestore,
        saved: Mapping[str, DeviceSource],
        replaced: Collection[Volume],
    ) -> None:
        self._vm, self._new, self._saved, self._replaced = vm, new, saved, replaced
        find = read_storages().find_volume
        self._attached = {find(x.source): x.target for x in list_disks(vm.stored) if x.is_own}
        disks = {each: each.source for each in self._attached}
        disks |= {find(x): x for x in read_volume_record(vm.stored).detached}
        kept = _select_kept(disks, replaced)
        released = (*disks, *ownership.list_auxiliary_volumes(vm))
        self._doomed = [x for x in released if x not in kept and x not in new.volumes]
        foreign = (x.source for x in list_disks(vm.stored) if x.source not in disks.values())
        self._steps = (
            *self._plan_switch(_make_definition(vm, Vm(new.vm.xml), kept.values())),
            *map(self._plan_report_kept, kept),
            *(plan_report(f"Detaching {x}, which stays as it is") for x in foreign),
            *self._plan_delete(),
            *removal.plan_delete_replicas(vm, delete_vm_leftovers),
        )

    def apply(self, *, dry_run: bool) -> Plan:
        """Run the steps, or only return them. An HA-managed VM stays so."""

        def change() -> Plan:
            return apply_plan(self._steps, dry_run=dry_run, undo=True)

        vm = self._vm
        guest = GuestId(vm.key, vm.stored.uuid)
        keeping = events.keeping_settings(guest, vm.cluster)
        with keeping if vm.resource and not dry_run else nullcontext():
            return apply_disk_change(
                vm,
                change,
                gained=self._new.volumes,
                lost=self._attached,
                keeps_replicas=False,
                dry_run=dry_run,
            )

    def _plan_switch(self, definition: Vm) -> Iterator[Command]:
        vm, restored = self._vm, self._new.vm

        def edit(current: Vm) -> Vm:
            if ownership.list_owned_sources(VmState(current)) != ownership.list_owned_sources(vm):
                raise SlipwayError(f"the disks of {vm.name} have changed during the restore")
            return definition

        yield plan_described_call(self._prepare, f"check that {vm.name} is still stopped")
        yield from plan_restore_non_disk_data(definition, restored.state, restored.copies)
        yield from plan_definition_change(vm, edit)
        if not vm.resource:
            yield plan_autostart(vm.name, restored.autostart)
        elif restored.state:
            yield plan_described_call(
                lambda: replace_firmware_state(vm, definition, restored.state),
                f"send the firmware state of {vm.name} to the other members",
            )

    def _prepare(self) -> None:
        """Cockpit and virsh take no lock. After a power cut, the notes finish the deletion."""
        _check_replaceable(reread_vm(self._vm))
        for volume in filter(ownership.is_managed, self._doomed):
            if seen := volume.inspect():
                note_volume(self._vm.name, volume, seen.identity)

    def _plan_report_kept(self, volume: Volume) -> Command:
        if not (target := self._attached.get(volume)):
            return plan_report(f"Keeping the detached disk {volume}")
        if volume in self._replaced:
            reason = "on which a kept disk is based"
        else:
            source = next(x.source for x in list_disks(self._vm.stored) if x.target == target)
            is_excluded = target in list_excluded_disks(self._vm.stored)
            reason = explain_kept(target, source, self._saved, is_excluded=is_excluded)
        return plan_report(f"Keeping {volume} (was {target}), {reason}, detached")

    def _plan_delete(self) -> Iterator[Command]:
        users = DiskUsers()
        for snapshot in read_volume_record(self._vm.stored).snapshots:
            yield plan_report(f"Deleting the snapshot {snapshot.name}")
        for volume in self._doomed:
            if steps := ownership.plan_delete_or_keep(self._vm, [volume], users):
                if volume.inspect():
                    yield plan_report(f"Deleting the volume {volume}")
                yield from steps


def _select_kept(
    disks: Mapping[Volume, DeviceSource], replaced: Collection[Volume]
) -> dict[Volume, DeviceSource]:
    """Return the disks that are not replaced, and those on which these are based."""
    images = (x.source.path for x in disks if x not in replaced and x.format == QCOW2)
    bases = [base for path in images if Path(path).is_file() for base in read_backing_chain(path)]
    return {
        volume: source
        for volume, source in disks.items()
        if volume not in replaced or any(map(volume.is_at, bases))
    }


def _make_definition(vm: VmState, restored: Vm, kept: Collection[DeviceSource]) -> Vm:
    # The cluster's copy of an HA-managed VM would get other addresses at every start.
    for nic in (each for each in list_nics(restored) if not each.mac):
        restored = with_nic(restored, nic.name, NicChange(mac=generate_mac()))
    if variables := removal.find_own_variables(vm.stored):
        restored = restored.with_variables_at(variables)
    used = {disk.source for disk in list_disks(restored)}
    detached = tuple(each for each in kept if each not in used)
    links = tuple(x for x in read_volume_record(vm.stored).links if x.disk in detached)
    return update_volume_record(restored, detached=detached, links=links)
