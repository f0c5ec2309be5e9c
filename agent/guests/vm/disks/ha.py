"""Changes which local disks an HA-managed VM has.

Its resource lists the disks that a migration copies, and Pacemaker restarts a VM whose resource
changes. Its replicas would also lack a new disk. So the VM leaves HA for such a change.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import replace

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.cancellation import uninterruptible
from agent.core.command_plan import Command, plan_call
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.progress import report_note, warn
from agent.guests.registration import Registration, find_registration
from agent.guests.vm.definition import VmState
from agent.ha.replication import jobs
from agent.storage.volumes.model import Volume
from agent.storage.volumes.zfs import ZfsVolume


def apply_disk_change(
    vm: VmState,
    change: Callable[[], Plan],
    *,
    gained: Collection[Volume] = (),
    lost: Collection[Volume] = (),
    keeps_replicas: bool = True,
    dry_run: bool,
) -> Plan:
    """Run a change by which a VM gains or loses disks. Raises SlipwayError.

    The VM returns to HA also if the change fails. A running VM keeps running.
    keeps_replicas: the change does not delete the replicas of the lost disks itself.
    """
    if not vm.resource or all(volume.shared for volume in (*gained, *lost)):
        return change()
    # Copying a disk may have taken hours.
    vm.cluster.refresh()
    registration = find_registration(vm.key, vm.cluster)
    check_can_gain(vm, gained)
    resource = replace(registration, job=None)
    replicate = (_plan_replicate(vm.name),) if registration.job else ()
    rejoin = (*replicate, *resource.plan_restoration(vm.name))
    report_note(f"{vm.name} is not HA-managed until its local disks have changed.")
    plan = apply_plan(resource.plan_removal(vm.key, vm.cluster), dry_run=dry_run)
    try:
        plan += change()
    except BaseException:
        try:
            _rejoin(vm, rejoin, dry_run)
        except SlipwayError as error:
            warn(str(error))
        raise
    local = [str(volume) for volume in lost if not volume.shared]
    if registration.job and local and keeps_replicas:
        warn(f"the other nodes keep their replicas of {', '.join(local)}; see: zfs list")
    return plan + _rejoin(vm, rejoin, dry_run)


def check_can_gain(vm: VmState, volumes: Collection[Volume]) -> None:
    """Raise SlipwayError if an HA-managed VM could not fail over with these disks."""
    for volume in volumes if vm.resource else ():
        _check_replicable(vm, volume, find_registration(vm.key, vm.cluster))


def _check_replicable(vm: VmState, volume: Volume, registration: Registration) -> None:
    if volume.shared or (isinstance(volume, ZfsVolume) and registration.job):
        return
    reason = "the VM is not replicated"
    if not isinstance(volume, ZfsVolume):
        reason = "only ZFS volumes can be replicated"
    raise SlipwayError(
        f"the HA-managed VM {vm.name} could no longer fail over: "
        f"{volume} is not on shared storage, and {reason}",
        hint=f"Use shared storage. Or run `slipway ha remove {vm.name}`, make the change, "
        "replicate the VM, and add it to HA again.",
        code=ErrorCode.CONFLICT,
    )


def _plan_replicate(name: str) -> Command:
    """HA accepts the VM only with current replicas. A job without disks would always fail."""

    def replicate() -> None:
        if jobs.read_guest_disks(name, ClusterSnapshot()).datasets:
            jobs.replicate_guest(name, ClusterSnapshot())
        else:
            jobs.delete_job(name, ClusterSnapshot())
            report_note(f"{name} has no local disks any more, so its replication job is removed.")

    return plan_call(replicate, "replicate", "run", name)


def _rejoin(vm: VmState, steps: Collection[Command], dry_run: bool) -> Plan:
    try:
        with uninterruptible():
            return apply_plan(steps, dry_run=dry_run)
    except SlipwayError as error:
        raise SlipwayError(
            f"the VM {vm.name} is no longer HA-managed: {error.message}",
            hint=f"When the cause is fixed, run: {'; '.join(map(str, steps))}",
            code=error.code,
        ) from error
    finally:
        vm.cluster.refresh()
