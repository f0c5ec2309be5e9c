"""The operations on a VM's snapshots."""

from __future__ import annotations

from agent.access.scopes import VM
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.operation import Plan, apply_plan, operation
from agent.guest_model.document import parsing_definition
from agent.guest_model.volume_record import read_volume_record
from agent.guests.vm.definition import inspect_vm, lock_vm
from agent.guests.vm.disks.checks import check_stays_stopped
from agent.guests.vm.model import VmQuery, locate_vm
from agent.guests.vm.snapshots import model
from agent.guests.vm.snapshots.creation import create_snapshot
from agent.guests.vm.snapshots.deletion import plan_delete_snapshot
from agent.guests.vm.snapshots.rollback import roll_back
from agent.storage.volumes.query import read_storages

ADMINISTRATOR = Role.ADMINISTRATOR


@operation("vm.snapshot.list", role=Role.VIEWER, changes=False, locate=locate_vm, scope=VM)
def list_snapshots(request: VmQuery, cluster: ClusterSnapshot) -> tuple[model.SnapshotRow, ...]:
    """List a VM's snapshots, oldest first."""
    with parsing_definition(request.name):
        return tuple(
            model.SnapshotRow(
                name=each.name,
                created=each.created,
                description=each.description,
                memory=each.memory is not None,
                complete=each.complete,
            )
            for each in read_volume_record(inspect_vm(request.name, cluster).stored).snapshots
        )


@operation(
    "vm.snapshot.create", role=ADMINISTRATOR, changes=True, task=True, locate=locate_vm, scope=VM
)
def take_snapshot(request: model.CreateRequest, cluster: ClusterSnapshot) -> Plan:
    """Take a snapshot of a VM."""
    with lock_vm(request.name, "vm snapshot", cluster, skip=request.dry_run) as vm:
        return create_snapshot(vm, request)


@operation(
    "vm.snapshot.remove", role=ADMINISTRATOR, changes=True, task=True, locate=locate_vm, scope=VM
)
def remove_snapshot(request: model.SnapshotRequest, cluster: ClusterSnapshot) -> Plan:
    """Delete a snapshot of a VM. The VM's current state does not change."""
    with lock_vm(request.name, "vm snapshot", cluster, skip=request.dry_run) as vm:
        check_stays_stopped(vm)
        plan = plan_delete_snapshot(vm, model.find_snapshot(vm, request.snapshot), read_storages())
        return apply_plan(plan, dry_run=request.dry_run)


@operation("vm.rollback", role=ADMINISTRATOR, changes=True, task=True, locate=locate_vm, scope=VM)
def roll_back_vm(request: model.RollbackRequest, cluster: ClusterSnapshot) -> Plan:
    """Roll a VM back to a snapshot."""
    with lock_vm(request.name, "vm rollback", cluster, skip=request.dry_run) as vm:
        return roll_back(vm, request)
