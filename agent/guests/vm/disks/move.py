"""Moves a disk of a running or stopped VM to another storage."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, plan_described_call, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan
from agent.core.progress import report_note
from agent.guest_model.disks import Disk, list_disks, with_cache_mode, with_moved_disk
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import with_detached
from agent.guests.vm.definition import VmState, plan_definition_change, read_vm
from agent.guests.vm.disks import checks, live
from agent.guests.vm.disks.changes import apply_with_new_volumes, plan_later_change
from agent.guests.vm.disks.ha import apply_disk_change
from agent.guests.vm.disks.model import MoveRequest
from agent.guests.vm.disks.ownership import check_exclusive, is_managed, name_disk, relax_format
from agent.guests.vm.disks.query import find_disk, is_open
from agent.storage.volumes.model import Commands, Volume
from agent.storage.volumes.query import inspect_existing, read_storages
from agent.storage.volumes.zfs import exclude_replication


def move_disk(vm: VmState, request: MoveRequest) -> Plan:
    """Copy the disk, switch the VM to the copy, and only then delete the old volume."""
    storages, disk = read_storages(), find_disk(vm, request.disk)
    old = storages.find_volume(disk.source)
    naming = request.model_copy(update={"format": relax_format(request.format)})
    new = name_disk(storages, request.storage, vm.name, disk.target, naming=naming)
    seen = inspect_existing(old)
    _check_movable(vm, disk, old)
    keeps = request.keep_source or not is_managed(old)
    if not keeps and (names := exclude_replication(seen.snapshots)):
        raise SlipwayError(
            f"{old} has snapshots, which the copy would lack: {', '.join(names)}",
            hint="Delete them first, or add --keep-source.",
            code=ErrorCode.CONFLICT,
        )

    def switch(stored: Vm) -> Vm:
        moved = with_moved_disk(stored, disk.target, new.source)
        moved = with_cache_mode(moved, disk.target, direct=new.is_direct)
        return with_detached(moved, lambda _: True, disk.source)

    def forget(stored: Vm) -> Vm:
        return with_detached(stored, lambda source: source != disk.source)

    steps: Sequence[Command] = plan_definition_change(vm, switch)
    if is_open(vm, disk):
        live.check_same_size(vm.name, disk.target, new, seen.size)
        create = new.plan_allocate(seen.size)
        mirror = live.plan_mirror(vm.name, disk.target, new, old, seen.size)
        steps = (mirror, *_plan_live_switch(vm, disk.target, new, steps))
    else:
        text = f"Copying {disk.target} of {vm.name}"
        create = (*old.plan_open(), *new.plan_fill(old.image, seen.size, text))
        verify = _plan_verify_closed(vm.name, old)
        steps = (verify, *steps, verify)
    if keeps:
        report_note(f"The old volume {old} is kept.")
    else:
        steps = (*steps, *old.plan_delete(seen), *plan_later_change(vm, switch, forget))
    move = partial(apply_with_new_volumes, [vm.name], [new], create, steps, dry_run=request.dry_run)
    return apply_disk_change(vm, move, gained=[new], lost=[old], dry_run=request.dry_run)


def _check_movable(vm: VmState, disk: Disk, old: Volume) -> None:
    if not disk.is_own:
        raise SlipwayError(
            f"the disk {disk.target} is read-only, shareable or independent",
            code=ErrorCode.CONFLICT,
        )
    checks.check_settled(vm)
    checks.check_plain(disk)
    checks.check_in_no_snapshot(vm, old)
    check_exclusive(vm, [old])


def _plan_verify_closed(name: str, old: Volume) -> Command:
    """Cockpit, virsh and pcs start a VM without its lock. The copy then lacks its new data."""

    def verify() -> None:
        vm = read_vm(name, ClusterSnapshot())
        checks.check_stays_stopped(vm)
        if vm.running and any(old.is_at(disk.source) for disk in list_disks(vm.running)):
            raise SlipwayError(
                f"the VM {name} has started during the move, so its data is in {old}",
                hint=f"To see which volume it has at its next start: slipway vm disk list {name}",
                code=ErrorCode.CONFLICT,
            )

    return plan_described_call(verify, f"verify that {name} has not started")


def _plan_live_switch(vm: VmState, target: str, new: Volume, record: Sequence[Command]) -> Commands:
    # Until the other members have the new definition, a failover would start from the old volume.
    pause, resume = live.plan_pause(vm, freeze=False) if vm.resource else ((), ())
    switch = replace(live.plan_end_mirror(vm.name, target, new, switch=True), final=True)
    clean_up = (live.plan_abort_mirror(vm.name, target), *resume)
    steps = (_with_clean_up(step, clean_up) for step in (switch, *record))
    return *pause, *steps, *resume


def _with_clean_up(step: Command, clean_up: Commands) -> Command:
    """Nothing is undone after the switch has begun, but the VM must not stay paused."""

    def guard(call: Callable[[], object]) -> object:
        try:
            return step.guard(call) if step.guard else call()
        except BaseException:
            run_plan(replace(each, may_fail=True) for each in clean_up)
            raise

    return replace(step, guard=guard)
