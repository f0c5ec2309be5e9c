"""Restores a container's disks beside the present ones, and then switches its configuration.

A disk is recorded as detached before it is created, and until it is deleted. After a power cut, the
container therefore has either its old disks or the new ones attached, and names all others.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import replace
from functools import partial

from agent.backup.checksums import verify_checksums
from agent.backup.containers import plan_restore_disk
from agent.backup.model import Backup
from agent.backup.replacement.disks import explain_kept, plan_report, select_replaced
from agent.backup.restore.containers import restore_container
from agent.backup.restore.model import RestoreChanges
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, plan_call
from agent.core.errors import SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.progress import warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import query
from agent.guest_model.lxc.config import AUTOSTART_KEY
from agent.guest_model.lxc.model import ROOT_PATH, ContainerDisk, ContainerMetadata
from agent.guest_model.lxc.state import DiskState
from agent.guests.container import disks, plan, renaming
from agent.guests.container.definition import (
    Container,
    lock_container,
    plan_announce,
    plan_store,
    prepare_offline_change,
    read_container,
)
from agent.guests.metadata import check_unprotected
from agent.guests.registration import find_registration
from agent.ha.replication import jobs


def replace_container(backup: Backup, name: str, changes: RestoreChanges, *, dry_run: bool) -> Plan:
    """Give a stopped container the disks and settings in a backup. Raises SlipwayError, OSError."""

    def attempt(saved: ContainerMetadata, config: ContainerConfig) -> Plan:
        current = prepare_offline_change(read_container(name, ClusterSnapshot()), dry_run=dry_run)
        steps = tuple(_plan_replacement(backup, current, saved, config))
        if not dry_run:
            verify_checksums(backup.path)
        return apply_plan(steps, dry_run=dry_run, undo=True)

    with lock_container(name, "replace", ClusterSnapshot(), skip=dry_run) as container:
        renaming.check_not_renaming(name)
        check_unprotected(name, container.config)
        plan.check_stopped(container.seen)
        present = {disk.path: disk.storage for disk in container.seen.record.attached}
        return restore_container(backup, name, changes, attempt, present)


def _plan_replacement(
    backup: Backup, container: Container, saved: ContainerMetadata, config: ContainerConfig
) -> Iterator[Command]:
    name, before, stopped = (
        container.name,
        container.seen.record,
        plan.require_stopped(container.seen),
    )
    reserved, new = before, dict[ContainerDisk, DiskState]()
    for each in saved.attached:
        disk = each.model_copy(update={"id": reserved.make_disk_id()})
        disks.check_can_follow(container, disk)
        new[each] = DiskState(disk, disk.name_for(name), query.read_container_volumes(disk.storage))
        reserved = reserved.with_disks((*reserved.disks, _detach(disk)))
    doomed = _find_replaced(container, saved)
    kept = [each for each in container.disks if each not in doomed]
    after = saved.with_disks([*(x.disk for x in new.values()), *(_detach(x.disk) for x in kept)])
    switched = after.with_disks((*after.disks, *(_detach(x.disk) for x in doomed)))
    if container.resource:
        config = config.with_values({AUTOSTART_KEY: container.config.values.get(AUTOSTART_KEY, ())})

    first, *others = plan_store(container, container.config, reserved)
    free = tuple(plan.require_no_disk(x.volumes, name, x.name) for x in new.values())
    yield from (replace(first, preconditions=free), *others)
    for each, state in new.items():
        yield from plan_restore_disk(backup, name, each, state)
    first, *others = plan_store(container, config, switched)
    yield from (replace(first, preconditions=stopped), *others, plan_announce(container))
    yield from (_plan_report_kept(each, saved) for each in kept)
    yield from _plan_delete(container, doomed)
    yield from (replace(step, final=True) for step in plan_store(container, config, after))
    yield plan_announce(container)
    if not before.is_shared:
        yield from disks.plan_mark_shared(container, after)
    if find_registration(container.key, ClusterSnapshot()).job:
        yield plan_call(partial(_replicate, name), "replicate", "run", name)


def _find_replaced(container: Container, saved: ContainerMetadata) -> list[DiskState]:
    record = container.seen.record
    present = {disk.path: disk.id for disk in record.attached if disk.backup}
    owned = [disk.id for disk in record.disks]
    paths = {ROOT_PATH, *select_replaced({x.path: x.id for x in saved.disks}, present, owned)}
    # No backup has the btrfs subvolumes inside a disk.
    return [
        each
        for each in container.disks
        if each.disk.path in paths
        and not query.list_nested_subvolumes(each.name, each.disk.storage)
    ]


def _detach(disk: ContainerDisk) -> ContainerDisk:
    return disk.model_copy(update={"path": ""})


def _plan_report_kept(state: DiskState, saved: ContainerMetadata) -> Command:
    if not state.disk.path:
        return plan_report(f"Keeping the detached disk {state.disk}")
    what = f"{_detach(state.disk)} (was {state.disk})"
    disk, places = state.disk, {x.path: x.id for x in saved.disks}
    if disk.path in places and query.list_nested_subvolumes(state.name, disk.storage):
        reason = "whose btrfs subvolumes the backup lacks"
    else:
        reason = explain_kept(disk.path, disk.id, places, is_excluded=not disk.backup)
    return plan_report(f"Keeping {what}, {reason}, detached")


def _plan_delete(container: Container, doomed: Collection[DiskState]) -> Iterator[Command]:
    for state in doomed:
        if steps := state.plan_delete(*plan.require_stopped(container.seen)):
            snapshots = f" with the snapshots {', '.join(state.snapshots)}" * bool(state.snapshots)
            yield plan_report(f"Deleting the volume {state.volume.location}{snapshots}")
            yield from steps


def _replicate(name: str) -> None:
    """Until then, no other node has the new disks."""
    try:
        jobs.replicate_guest(name, ClusterSnapshot())
    except SlipwayError as error:
        warn(f"{name} cannot fail over until it has been replicated: {error}")
    warn(f"the other nodes keep their replicas of the former disks of {name}; see: zfs list")
