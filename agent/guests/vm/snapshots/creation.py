"""Creates a snapshot of a VM.

The record comes first and is marked complete last. Whatever a failure or a power loss leaves in
between therefore belongs to an incomplete snapshot, and is deleted with it.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from agent.core.cancellation import uninterruptible
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.operation import Plan, apply_plan
from agent.core.progress import Meter, warn
from agent.guest_model.disks import format_memory_snapshot
from agent.guest_model.metadata import read_metadata
from agent.guest_model.parts import DeviceKind
from agent.guest_model.volume_record import (
    SavedFile,
    Snapshot,
    read_volume_record,
    with_snapshot,
    without_volume_record,
)
from agent.guests.vm.definition import VmState, plan_definition_change, reread_vm
from agent.guests.vm.disks import checks, live
from agent.guests.vm.disks.orphans import note_volume
from agent.guests.vm.disks.ownership import is_managed, list_attached_disks
from agent.guests.vm.firmware import read_firmware_state
from agent.guests.vm.snapshots import files
from agent.guests.vm.snapshots.deletion import find_open_image, plan_discard_snapshot
from agent.guests.vm.snapshots.files import MEMORY, STATE
from agent.guests.vm.snapshots.model import MAX_SNAPSHOTS, CreateRequest
from agent.node import hypervisor
from agent.ownership.unfinished import forget_own_volumes
from agent.storage.sources import DeviceSource
from agent.storage.volumes.model import MIB, UnsupportedError, Volume
from agent.storage.volumes.query import (
    DEFAULT_STORAGE,
    NodeStorages,
    check_exists,
    inspect_existing,
    read_storages,
)


def create_snapshot(vm: VmState, request: CreateRequest) -> Plan:
    """Take a snapshot of all disks at one instant. Raises SlipwayError."""
    _check_request(vm, request)
    storages, label = read_storages(), f"slipway-{request.snapshot}-{secrets.token_hex(4)}"
    disks = _find_disks(vm, storages)
    storage = request.state_storage or _choose_storage(disks)
    # A stopped VM has no memory to save.
    parts = (STATE, MEMORY) if request.memory and vm.running else (STATE,)
    stem = f"{vm.name}-{label.removeprefix('slipway-')}"
    saved = {part: storages.name_volume(storage, f"{stem}-{part}", raw=True) for part in parts}
    snapshot = Snapshot(
        name=request.snapshot,
        label=label,
        created=int(time.time()),
        description=request.description,
        disks=tuple(volume.source for volume in disks),
        media=_list_media(vm),
        **{part: SavedFile(volume=volume.source) for part, volume in saved.items()},
    )
    size = _read_memory_bytes(vm) if MEMORY in saved else 0
    capture = tuple(_plan_capture(vm, snapshot, disks))
    # Only an HA-managed VM can be on another node after an interruption.
    dry_run, begin = request.dry_run, _plan_record(vm, snapshot)
    with files.open_work_directory(vm.stored, size, dry_run=dry_run) as folder:
        try:
            plan = apply_plan(begin if vm.resource else begin[:1], dry_run=dry_run)
            plan += apply_plan(capture, dry_run=dry_run, undo=True)
            if dry_run:
                sizes = {STATE: MIB, MEMORY: size}
                return plan + apply_plan(_plan_store(folder, saved, sizes), dry_run=True)
            return _complete(vm, snapshot, disks, folder, saved)
        except BaseException:
            if not dry_run:
                _discard(vm, snapshot.label, storages)
            raise


def _check_request(vm: VmState, request: CreateRequest) -> None:
    names = [each.name for each in read_volume_record(vm.stored).snapshots]
    if read_metadata(vm.stored).template:
        raise SlipwayError(f"{vm.name} is a template, and never changes", code=ErrorCode.CONFLICT)
    if request.snapshot in names or len(names) >= MAX_SNAPSHOTS:
        what = (
            f"the snapshot {request.snapshot}"
            if request.snapshot in names
            else "too many snapshots"
        )
        raise SlipwayError(
            f"the VM {vm.name} already has {what}",
            hint=f"A VM can have {MAX_SNAPSHOTS} snapshots; see: slipway vm snapshot {vm.name}",
            code=ErrorCode.CONFLICT,
            field="snapshot",
        )
    if request.memory and vm.running and any(x.is_independent for x in list_attached_disks(vm)):
        raise UnsupportedError(
            f"the RAM of {vm.name} would not match its independent volumes after a rollback",
            hint="Take the snapshot without --memory.",
        )
    checks.check_settled(vm)
    checks.check_rollback_finished(vm)


def _find_disks(vm: VmState, storages: NodeStorages) -> tuple[Volume, ...]:
    written = [x for x in list_attached_disks(vm) if not (x.read_only or x.is_independent)]
    for disk in written:
        checks.check_plain(disk)
        if disk.shareable:
            raise UnsupportedError(f"the disk {disk.target} is shareable, so it has no snapshots")
    volumes = tuple(dict.fromkeys(storages.find_volume(disk.source) for disk in written))
    for volume in volumes:
        check_exists(volume)
    return volumes


def _list_media(vm: VmState) -> tuple[DeviceSource, ...]:
    parts = (x for y in (vm.stored, vm.running) if y for x in y.parts_of(DeviceKind.MEDIA))
    return tuple(dict.fromkeys(part.source for part in parts if part.source))


def _choose_storage(disks: Sequence[Volume]) -> str:
    """Prefer shared storage, from which every member can roll back."""
    usable = sorted(filter(is_managed, disks), key=lambda volume: not volume.shared)
    return usable[0].storage if usable else DEFAULT_STORAGE


def _read_memory_bytes(vm: VmState) -> int:
    status = hypervisor.read_vm_status(vm.name)
    return status.memory_kib << 10 if status else 0


def _plan_record(vm: VmState, snapshot: Snapshot) -> tuple[Command, ...]:
    return plan_definition_change(vm, lambda stored: with_snapshot(stored, snapshot))


def _plan_capture(vm: VmState, snapshot: Snapshot, disks: Sequence[Volume]) -> Iterator[Command]:
    """A frozen guest would still be frozen when its memory is restored."""
    pause, resume = live.plan_pause(vm, freeze=snapshot.memory is None)
    folder = files.get_work_directory(vm.stored)

    def save_state() -> None:
        state = files.pack_state(without_volume_record(vm.stored), read_firmware_state(vm))
        write_atomically(folder / STATE, state)

    yield from pause
    for volume in disks:
        if disk := find_open_image(vm, volume):
            yield from live.plan_internal_snapshot(vm.name, disk, snapshot.label)
        else:
            # `_discard` deletes it when the VM runs again.
            yield from (replace(x, undo=()) for x in volume.plan_snapshot(snapshot.label))
    yield Command(("install", "--mode=0600", "/dev/stdin", str(folder / STATE)), call=save_state)
    if snapshot.memory:
        yield _plan_save_memory(vm, folder / MEMORY)
        yield live.plan_activate(vm.name)
    yield from resume


def _plan_save_memory(vm: VmState, path: Path) -> Command:
    """This is a migration to a file, so it includes UEFI variables and TPM state."""
    return Command(
        hypervisor.make_vm_argv(
            "snapshot-create", vm.name, "--xmlfile", "/dev/stdin", "--no-metadata"
        ),
        undo=hypervisor.make_vm_argv("domjobabort", vm.name),
        input=format_memory_snapshot(vm.running or vm.stored, path),
        meter=Meter(f"Saving the memory of {vm.name}", lambda: (path.stat().st_size, 0)),
    )


def _plan_store(
    folder: Path, saved: Mapping[str, Volume], sizes: Mapping[str, int]
) -> Iterator[Command]:
    for part, volume in saved.items():
        yield from files.plan_store(folder / part, volume, sizes[part])


def _complete(
    vm: VmState,
    snapshot: Snapshot,
    disks: Sequence[Volume],
    folder: Path,
    saved: Mapping[str, Volume],
) -> Plan:
    for volume in disks:
        if snapshot.label not in inspect_existing(volume).snapshots:
            raise SlipwayError(f"the snapshot of {volume} was not created")
    found = {part: files.describe_file(folder / part, volume) for part, volume in saved.items()}
    sizes = {part: file.size for part, file in found.items()}
    complete = snapshot.model_copy(update={**found, "complete": True})
    # Only this node deletes its partial files, and the VM may fail over to another.
    for volume in saved.values():
        note_volume(vm.name, volume)
    plan = apply_plan((*_plan_store(folder, saved, sizes), *_plan_record(vm, complete)))
    forget_own_volumes(vm.key)
    return plan


def _discard(before: VmState, label: str, storages: NodeStorages) -> None:
    with uninterruptible():
        try:
            vm = reread_vm(before)
            for each in read_volume_record(vm.stored).snapshots:
                if each.label == label and not each.complete:
                    apply_plan(plan_discard_snapshot(vm, each, storages))
        except (SlipwayError, OSError) as error:
            warn(f"the incomplete snapshot remains; delete it with --remove: {error}")
