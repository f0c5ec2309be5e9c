"""Runs the plans that give a VM new volumes, and chains the changes of its definition."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, plan_described_call, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.progress import warn
from agent.guests.vm.definition import Edit, VmState, plan_definition_change, read_vm
from agent.guests.vm.disks.ownership import list_attached_disks
from agent.storage.volumes.model import Volume


def apply_with_new_volumes(
    names: Iterable[str],
    volumes: Collection[Volume],
    create: Sequence[Command],
    use: Sequence[Command],
    *,
    dry_run: bool,
) -> Plan:
    """Create volumes, and then have the VMs with these names use them. Raises SlipwayError.

    A step that reports a failure may have worked, and its undo may fail. The volumes are therefore
    deleted again only if no VM has them afterwards.
    """
    if dry_run:
        return apply_plan((*create, *use), dry_run=True)
    begun = False

    def run_rest() -> None:
        nonlocal begun
        begun = True
        run_plan(use)

    def may_delete() -> bool:
        if begun and any(_may_use(name, volumes) for name in names):
            warn(f"kept, because a VM may use it: {', '.join(map(str, volumes))}")
            return False
        return True

    run_plan((*create, plan_described_call(run_rest, "use the new volumes")), undo=may_delete)
    return Plan()


def _may_use(name: str, volumes: Collection[Volume]) -> bool:
    try:
        disks = list_attached_disks(read_vm(name, ClusterSnapshot()))
    except (SlipwayError, OSError) as error:
        return getattr(error, "code", None) is not ErrorCode.NOT_FOUND
    return any(volume.source in (disk.source, disk.mirror) for disk in disks for volume in volumes)


def plan_later_change(vm: VmState, earlier: Edit, edit: Edit) -> tuple[Command, ...]:
    """Plan a change of the definition that follows another one in the same plan."""
    return plan_definition_change(replace(vm, stored=earlier(vm.stored)), edit)
