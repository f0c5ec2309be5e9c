"""The operations that clone a VM, and that make it a template."""

from __future__ import annotations

from typing import Annotated

from agent.access.model import NEW_POOL, PoolName
from agent.access.node_access import check_clone_source
from agent.access.scopes import VM, CreationScope
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.operation import Plan, apply_plan, operation
from agent.core.request_fields import OPEN, Open, Option
from agent.guest_model.metadata import read_metadata, with_metadata
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import read_volume_record
from agent.guests.metadata import Description
from agent.guests.numbers.holding import reserving_number
from agent.guests.numbers.model import NEW_NUMBER, GuestNumber
from agent.guests.settings.events import creating
from agent.guests.start_order import read_start_metadata
from agent.guests.vm.clones import plan
from agent.guests.vm.definition import VmState, lock_vm, plan_definition_change
from agent.guests.vm.disks import checks
from agent.guests.vm.disks.changes import apply_with_new_volumes
from agent.guests.vm.disks.orphans import noting_creation
from agent.guests.vm.disks.ownership import check_exclusive, list_owned_sources
from agent.guests.vm.model import NewName, StorageName, VmRequest, VolumeNaming, locate_vm
from agent.guests.vm.settings import plan_autostart
from agent.node.guest_lock import lock_guests
from agent.ownership.keys import make_guest_key
from agent.ownership.names import check_name_free
from agent.storage.volumes.query import read_storages


class CloneRequest(VmRequest, VolumeNaming):
    """A clone of a VM."""

    new_name: Open[NewName]
    linked: Annotated[bool, OPEN, Option("share a template's unchanged data")] = False
    storage: Annotated[
        StorageName | None,
        OPEN,
        Option("storage for the disks; default: that of the original", "STORAGE"),
    ] = None
    description: Annotated[
        Description | None, OPEN, Option("default: that of the original", "TEXT")
    ] = None
    number: Annotated[GuestNumber | None, OPEN, NEW_NUMBER] = None
    pool: Annotated[PoolName | None, OPEN, NEW_POOL] = None


class TemplateRequest(VmRequest):
    """Whether the VM is to be a template, or an ordinary VM again."""

    template: Open[bool] = True


@operation(
    "vm.clone",
    role=Role.ADMINISTRATOR,
    changes=True,
    task=True,
    locate=locate_vm,
    scope=CreationScope("vm", "new_name", source="name"),
)
def clone_vm(request: CloneRequest, cluster: ClusterSnapshot) -> Plan:
    """Create a stopped copy of a VM, with a new identity, on the original's node."""
    name, linked, dry_run = request.new_name, request.linked, request.dry_run
    # Cloning only reads a template, so any number of clones can do that at once.
    is_template = read_start_metadata(make_guest_key("vm", request.name)).template
    shared = [request.name] if is_template else []
    with (
        reserving_number(request.number, "vm", name, cluster, dry_run=dry_run),
        lock_guests((request.name, name), "vm clone", skip=dry_run, shared=shared),
        lock_vm(request.name, "vm clone", cluster, skip=dry_run or is_template) as vm,
    ):
        if is_template and (vm.running or not read_metadata(vm.stored).template):
            raise TransientError(f"{vm.name} is no longer a stopped template", hint="Try again.")
        check_name_free("vm", name, cluster)
        check_clone_source(vm.name, vm.stored)
        _check_original(vm, request)
        storages = read_storages()
        copies = plan.choose_volumes(
            vm, name, request.storage, storages, request, keeps_format=not linked
        )
        create = tuple(
            step
            for target, x in copies.items()
            for step in noting_creation(
                name, x.new, plan.plan_volumes(vm, {target: x}, linked=linked)
            )
        )
        define = plan.plan_definition(vm, name, copies, request.description, linked=linked)
        steps = (*plan.plan_live_copy(vm, copies), *define)
        volumes = [each.new for each in copies.values()]
        with creating("vm", name, request.pool, cluster, dry_run=dry_run):
            return apply_with_new_volumes((vm.name, name), volumes, create, steps, dry_run=dry_run)


def _check_original(vm: VmState, request: CloneRequest) -> None:
    checks.check_stays_stopped(vm)
    checks.check_rollback_finished(vm)
    if request.linked and request.storage:
        raise SlipwayError(
            "a linked clone is on the storage of its template",
            hint="Omit --storage or --linked.",
            code=ErrorCode.INVALID,
        )
    if request.linked and (vm.running or not read_metadata(vm.stored).template):
        raise SlipwayError(
            f"a linked clone needs a template, because a change of {vm.name} would corrupt it",
            hint=f"To make it a template, run: slipway vm template {vm.name}",
            code=ErrorCode.CONFLICT,
        )


@operation("vm.template", role=Role.ADMINISTRATOR, changes=True, locate=locate_vm, scope=VM)
def set_template(request: TemplateRequest, cluster: ClusterSnapshot) -> Plan:
    """Make a stopped VM a template, which cannot start; or make it an ordinary VM again."""

    def edit(stored: Vm) -> Vm:
        changed = read_metadata(stored).model_copy(update={"template": request.template})
        return with_metadata(stored, changed)

    with lock_vm(request.name, "vm template", cluster, skip=request.dry_run) as vm:
        before: tuple[Command, ...] = ()
        if request.template:
            _check_can_be_template(vm)
            before = (plan_autostart(vm.name, False),)
        elif read_metadata(vm.stored).template:
            check_exclusive(vm, map(read_storages().find_volume, list_owned_sources(vm)))
        steps = (*before, *plan_definition_change(vm, edit))
        return apply_plan(steps, dry_run=request.dry_run, undo=True)


def _check_can_be_template(vm: VmState) -> None:
    reasons = (
        (vm.resource, "it is HA-managed", "ha remove"),
        (vm.running, "it is running", "vm stop"),
        (read_volume_record(vm.stored).snapshots, "it has snapshots", "vm snapshot"),
    )
    for applies, reason, words in reasons:
        if applies:
            raise SlipwayError(
                f"the VM {vm.name} cannot be a template, because {reason}",
                hint=f"See: slipway {words} {vm.name}",
                code=ErrorCode.CONFLICT,
            )
    checks.check_settled(vm)
