"""Rolls a VM back to a snapshot. Everything is read and verified before the VM is stopped."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.access.node_access import check_rollback
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, plan_call, plan_described_call
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.preconditions import require_output
from agent.core.progress import warn
from agent.guest_model import firmware
from agent.guest_model.disks import list_disks
from agent.guest_model.parts import DeviceKind
from agent.guest_model.rollback import make_rolled_back_definition
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import SavedFile, Snapshot, update_volume_record
from agent.guests.vm.definition import VmState, plan_definition_change
from agent.guests.vm.disks import checks
from agent.guests.vm.disks.changes import plan_later_change
from agent.guests.vm.disks.ownership import check_exclusive, list_attached_disks
from agent.guests.vm.firmware import replace_firmware_state
from agent.guests.vm.snapshots import files, power
from agent.guests.vm.snapshots.files import MEMORY, STATE
from agent.guests.vm.snapshots.model import RollbackRequest, find_snapshot
from agent.guests.vm.snapshots.needs import adapt_to_node
from agent.ha.failed_starts import plan_retry
from agent.ha.node_dependencies import read_vm_devices_and_settings
from agent.ha.replication.jobs import run_final_replication
from agent.node.hypervisor import make_vm_argv
from agent.storage.volumes.model import Volume
from agent.storage.volumes.query import NodeStorages, inspect_existing, read_storages


def roll_back(vm: VmState, request: RollbackRequest) -> Plan:
    """Discard everything that the VM has written since the snapshot. Raises SlipwayError."""
    snapshot, storages = find_snapshot(vm, request.snapshot), read_storages()
    if not snapshot.complete:
        raise SlipwayError(
            f"the snapshot {snapshot.name} is incomplete",
            hint=f"To delete it, run: slipway vm snapshot {vm.name} {snapshot.name} --remove",
            code=ErrorCode.CONFLICT,
        )
    checks.check_settled(vm)
    disks = [storages.find_volume(source) for source in snapshot.disks]
    _check_not_a_base(vm, disks)
    revert = tuple(step for volume in disks for step in _plan_disk(volume, snapshot))
    saved, state, memory, starts = vm.stored, dict[str, bytes](), None, request.start
    if not request.disks_only:
        (saved, state), memory = _read_state(snapshot, storages), snapshot.memory
        check_rollback(vm.stored, saved)
        _check_independent_volumes(vm.stored, saved)
        _check_local_disks(vm, saved, storages)
    if memory and saved.name != vm.name:
        warn(f"the snapshot's memory is not restored, because the VM was named {saved.name}")
        memory, starts = None, True
    if not request.disks_only:
        saved = adapt_to_node(vm.key, saved, snapshot, resumes=bool(memory), starts=starts)
    if vm.resource and not all(volume.shared for volume in disks):
        revert += (_plan_replicate(vm),)
    plan = (*power.plan_power_off(vm), *_plan_revert(vm, snapshot, saved, state, revert))
    if vm.resource and (starts or memory):
        plan += plan_retry(vm.resource, ClusterSnapshot())
    if memory is None:
        start = (power.plan_start(vm),) if starts else ()
        return apply_plan((*plan, *start), dry_run=request.dry_run)
    with files.open_work_directory(vm.stored, memory.size, dry_run=request.dry_run) as folder:
        path = folder / MEMORY
        steps = (*_plan_fetch(memory, path, storages), *plan, power.plan_resume(vm, path))
        return apply_plan(steps, dry_run=request.dry_run)


def _read_state(snapshot: Snapshot, storages: NodeStorages) -> tuple[Vm, dict[str, bytes]]:
    """A dry run also reads it, so this does not use the work directory."""
    with TemporaryDirectory() as folder:
        path = Path(folder, STATE)
        apply_plan(_plan_fetch(snapshot.state, path, storages))
        return files.unpack_state(path.read_bytes())


def _check_not_a_base(vm: VmState, disks: Sequence[Volume]) -> None:
    """A change of a backing file would corrupt the images that are based on it."""
    check_exclusive(vm, disks)
    parts = read_vm_devices_and_settings(x.xml for x in (vm.stored, vm.running) if x)
    bases = [x.source for x in parts if x.kind is DeviceKind.BACKING_FILE and x.source]
    for volume in disks:
        if any(volume.is_at(base) for base in bases):
            raise SlipwayError(
                f"{volume} has become the backing file of another disk of {vm.name}",
                hint="Merge that disk into it first, with virsh blockcommit.",
                code=ErrorCode.CONFLICT,
            )


def _check_independent_volumes(current: Vm, saved: Vm) -> None:
    """Another VM may have such a volume by now."""
    now, then = ({x.source for x in list_disks(y) if x.is_independent} for y in (current, saved))
    for source in sorted(map(str, now ^ then)):
        raise SlipwayError(
            f"the rollback would attach or detach the independent volume {source}",
            hint="Add --disks-only to keep the VM's present hardware.",
            code=ErrorCode.CONFLICT,
        )


def _check_local_disks(vm: VmState, saved: Vm, storages: NodeStorages) -> None:
    """An HA-managed VM's resource and replicas depend on which local disks it has."""
    if not vm.resource:
        return
    now, then = ({(x.target, x.source) for x in list_disks(y)} for y in (vm.stored, saved))
    for _, source in now ^ then:
        if not (volume := storages.find_volume(source)).shared:
            raise SlipwayError(
                f"the VM {vm.name} is HA-managed, and the rollback would attach or detach "
                f"{volume}, which is not on shared storage",
                hint=f"Add --disks-only, or run first: slipway ha remove {vm.name}",
                code=ErrorCode.CONFLICT,
            )


def _plan_disk(volume: Volume, snapshot: Snapshot) -> tuple[Command, ...]:
    seen = inspect_existing(volume)
    if snapshot.label not in seen.snapshots:
        raise SlipwayError(
            f"{volume} does not have the snapshot {snapshot.name}",
            hint="A replica gets a snapshot only with the next replication.",
            code=ErrorCode.NOT_FOUND,
        )
    return volume.plan_rollback(seen, snapshot.label)


def _plan_replicate(vm: VmState) -> Command:
    """Pacemaker may start the VM from a replica, which has the data from before the rollback."""

    def replicate() -> None:
        try:
            run_final_replication(vm.key, ClusterSnapshot())
        except SlipwayError as error:
            warn(f"a start of {vm.name} on another node would undo the rollback: {error}")

    return plan_call(replicate, "replicate", "run", vm.name)


def _plan_fetch(saved: SavedFile, path: Path, storages: NodeStorages) -> tuple[Command, ...]:
    volume = storages.find_volume(saved.volume)
    if volume.inspect() is None:
        raise SlipwayError(
            f"the snapshot's {path.name} is not on this node: {volume} does not exist",
            hint="Migrate the VM to the node that took the snapshot, or add --disks-only.",
            code=ErrorCode.NOT_FOUND,
        )
    return files.plan_fetch(saved, volume, path)


def _plan_revert(
    vm: VmState,
    snapshot: Snapshot,
    saved: Vm,
    state: Mapping[str, bytes],
    revert: Sequence[Command],
) -> Iterator[Command]:
    """The definition comes first, because libvirt may reject it."""
    stopped, attached = replace(vm, running=None), list_attached_disks(vm)

    def begin(stored: Vm) -> Vm:
        new = make_rolled_back_definition(stored, saved, attached)
        return update_volume_record(new, rolling_back=snapshot.name)

    new = begin(vm.stored)
    yield from plan_definition_change(stopped, begin)
    # From here on, libvirt's hook refuses a start. Pacemaker starts no disabled resource.
    query, otherwise = make_vm_argv("domstate", vm.name), f"the VM {vm.name} has started"
    off = () if vm.resource else (require_output(*query, contains="shut off", otherwise=otherwise),)
    yield from (
        replace(step, final=True, preconditions=(*off, *step.preconditions)) for step in revert
    )
    if state:
        paths = (str(path) for name, path in firmware.state_files(new).items() if name in state)
        about = f"write {', '.join(paths)}"
        yield plan_described_call(lambda: replace_firmware_state(vm, new, state), about)
    yield from plan_later_change(stopped, begin, lambda x: update_volume_record(x, rolling_back=""))
