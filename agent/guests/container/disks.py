"""The operations that create, change, move and delete a container's disks.

A disk is recorded as detached before it is created, and until it is deleted. After a power cut, the
container therefore still names every disk that it has.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Annotated

from agent.access.scopes import CONTAINER
from agent.cluster import local_daemons
from agent.cluster.pacemaker.guard import plan_pcs_cib_write
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.command_plan import Command
from agent.core.errors import ContainerError, ErrorCode
from agent.core.operation import Plan, apply_plan, operation
from agent.core.request_fields import OPEN, Open, Option
from agent.core.sizes import parse_size
from agent.guest_model.lxc import model, query
from agent.guest_model.lxc.model import ROOT_PATH, ContainerDisk, MountPath
from agent.guest_model.lxc.state import DiskState
from agent.guests.container import plan, rootfs
from agent.guests.container.copying import DiskCopy, plan_copies
from agent.guests.container.creation import check_path_unused, make_volume
from agent.guests.container.definition import (
    Container,
    locate_container,
    lock_container,
    plan_announce,
    plan_change,
    plan_store,
    prepare_offline_change,
)
from agent.guests.container.model import ContainerRequest, VolumeSettings
from agent.guests.container.renaming import plan_delete_own_files
from agent.guests.metadata import check_unprotected
from agent.ha.model import SHARED_DISKS_META
from agent.node import config
from agent.node.storage import Zfs
from agent.ownership.replication_records import parse_replication_jobs


class AddDiskRequest(ContainerRequest, VolumeSettings):
    """A new volume."""


class DiskRequest(ContainerRequest):
    """Names a disk: "rootfs", a volume's path, or the id of a detached disk."""

    disk: Open[str]


class ResizeRequest(DiskRequest):
    """A disk's new size, or with a leading + its growth."""

    size: Open[str]


class MoveRequest(DiskRequest):
    """A disk's new storage. Snapshots cannot move, so deleting them needs consent."""

    storage: Open[str]
    delete_snapshots: Annotated[bool, OPEN, Option("delete its snapshots, which cannot move")] = (
        False
    )


class SetDiskRequest(DiskRequest):
    """Whether backups contain a volume."""

    backup: Annotated[bool, OPEN, Option("whether backups contain the volume")]


class AttachRequest(DiskRequest):
    """A detached disk, and where the container mounts it."""

    path: Open[MountPath]


@operation(
    "container.disk.add",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def add_disk(request: AddDiskRequest, cluster: ClusterSnapshot) -> Plan:
    """Add an empty volume. A running container mounts it at its next start."""
    with lock_container(request.name, "disk add", cluster, skip=request.dry_run) as container:
        record = container.seen.record
        disk = make_volume(record, request)
        check_can_follow(container, disk)
        new = DiskState(
            disk, disk.name_for(request.name), query.read_container_volumes(disk.storage)
        )
        commands = (
            *_plan_reserve(container, new),
            *new.volume.plan_allocate(disk.size_bytes),
            rootfs.plan_give_to_container(new.path),
            *plan.plan_finish_disk(new),
            *plan_change(container, container.config, record.with_disks((*record.disks, disk))),
        )
        return _apply(request, commands)


@operation(
    "container.disk.resize",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def resize_disk(request: ResizeRequest, cluster: ClusterSnapshot) -> Plan:
    """Enlarge a disk and its file system, also while the container runs."""
    with lock_container(request.name, "disk resize", cluster, skip=request.dry_run) as container:
        if not container.seen.is_active:
            container = prepare_offline_change(container, dry_run=request.dry_run)
        state = _find_disk(container, request.disk)
        size = parse_size(request.size.removeprefix("+"), 1)
        size += state.disk.size_bytes if request.size.startswith("+") else 0
        if size < state.disk.size_bytes:
            raise ContainerError(
                f"the disk {state.disk} has {state.disk.size_bytes >> 20} MiB, and cannot shrink",
                hint="Add a smaller volume, and copy the files to it.",
            )
        disks = _replace(container, state, size_bytes=size)
        commands = (
            *state.plan_bring_back(),
            *state.plan_grow(size),
            *plan_change(container, container.config, container.seen.record.with_disks(disks)),
        )
        return _apply(request, commands)


@operation(
    "container.disk.trim",
    role=Role.ADMINISTRATOR,
    changes=True,
    task=True,
    locate=locate_container,
    scope=CONTAINER,
)
def trim_disks(request: ContainerRequest, cluster: ClusterSnapshot) -> Plan:
    """Return the space of a container's deleted files to its storages, also while it runs."""
    with lock_container(request.name, "disk trim", cluster, skip=request.dry_run) as container:
        if not container.seen.is_active:
            container = prepare_offline_change(container, dry_run=request.dry_run)
        disks = container.seen.list_attached(container.volumes)
        return _apply(request, [x for y in disks for x in (*y.plan_bring_back(), *y.plan_trim())])


@operation(
    "container.disk.move",
    role=Role.ADMINISTRATOR,
    changes=True,
    task=True,
    locate=locate_container,
    scope=CONTAINER,
)
def move_disk(request: MoveRequest, cluster: ClusterSnapshot) -> Plan:
    """Copy a stopped container's disk to another storage, and then delete the old disk."""
    with lock_container(request.name, "disk move", cluster, skip=request.dry_run) as container:
        container = prepare_offline_change(container, dry_run=request.dry_run)
        old, record = _find_disk(container, request.disk), container.seen.record
        storage = query.choose_storage(config.load(), request.storage)
        if storage == old.disk.storage:
            raise ContainerError(f"the disk {old.disk} is on {request.storage} already")
        check_can_lose_snapshots([old], consent=request.delete_snapshots)
        disk = old.disk.model_copy(update={"id": record.make_disk_id(), "storage": storage})
        check_can_follow(container, disk)
        new = DiskState(disk, disk.name_for(request.name), query.read_container_volumes(storage))
        moved = record.with_disks([disk if each == old.disk else each for each in record.disks])
        left = old.disk.model_copy(update={"path": ""})
        commands = (
            *_plan_reserve(container, new),
            *old.plan_bring_back(),
            *plan_copies(request.name, [DiskCopy(old, new.name, new.volumes)], running=False),
            *_plan_store_if_stopped(container, moved.with_disks((*moved.disks, left))),
            plan_announce(container),
            *old.plan_delete(*plan.require_stopped(container.seen)),
            *(replace(step, final=True) for step in plan_store(container, container.config, moved)),
            plan_announce(container),
        )
        return _apply(request, (*commands, *plan_mark_shared(container, moved)))


@operation(
    "container.disk.set",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def change_disk(request: SetDiskRequest, cluster: ClusterSnapshot) -> Plan:
    """Exclude a volume from backups, or include it again."""
    with lock_container(request.name, "disk set", cluster, skip=request.dry_run) as container:
        state = _find_disk(container, request.disk)
        if state.disk.path == ROOT_PATH and not request.backup:
            raise ContainerError("the root disk cannot be excluded from backups")
        disks = _replace(container, state, backup=request.backup)
        record = container.seen.record.with_disks(disks)
        return _apply(request, plan_change(container, container.config, record))


@operation(
    "container.disk.detach",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def detach_disk(request: DiskRequest, cluster: ClusterSnapshot) -> Plan:
    """Detach a volume from a stopped container. It keeps its data, and stays the container's."""
    with lock_container(request.name, "disk detach", cluster, skip=request.dry_run) as container:
        container = prepare_offline_change(container, dry_run=request.dry_run)
        state = _find_disk(container, request.disk)
        if state.disk.path == ROOT_PATH:
            raise ContainerError("the root disk cannot be detached")
        record = container.seen.record.with_disks(_replace(container, state, path=""))
        return _apply(request, plan_change(container, container.config, record))


@operation(
    "container.disk.attach",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def attach_disk(request: AttachRequest, cluster: ClusterSnapshot) -> Plan:
    """Attach a detached disk. A running container mounts it at its next start."""
    with lock_container(request.name, "disk attach", cluster, skip=request.dry_run) as container:
        state = _find_detached(container, request.disk)
        if not state.exists:
            raise ContainerError(f"the creation of the disk {state.disk} was interrupted")
        check_path_unused(container.seen.record, request.path)
        record = container.seen.record.with_disks(_replace(container, state, path=request.path))
        # A disk whose creation was interrupted may have no file system, and would prevent a start.
        trial = (*state.plan_open(), *state.plan_close())
        return _apply(request, (*trial, *plan_change(container, container.config, record)))


@operation(
    "container.disk.delete",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def delete_disk(request: DiskRequest, cluster: ClusterSnapshot) -> Plan:
    """Delete a detached disk and its snapshots."""
    with lock_container(request.name, "disk delete", cluster, skip=request.dry_run) as container:
        check_unprotected(request.name, container.config)
        state, record = _find_detached(container, request.disk), container.seen.record
        record = record.with_disks([disk for disk in record.disks if disk != state.disk])
        change = plan_change(container, container.config, record)
        return _apply(request, (*state.plan_delete(), *change))


def check_can_lose_snapshots(disks: Iterable[DiskState], *, consent: bool) -> None:
    """Raise ContainerError if a copy of the disks' files would lose snapshots without consent."""
    for state in disks:
        if state.snapshots and not consent:
            raise ContainerError(
                f"the snapshots of the disk {state.disk} cannot move with it: "
                + ", ".join(state.snapshots),
                hint="To delete them with the old disk, add --delete-snapshots.",
                code=ErrorCode.CONFLICT,
                field="delete_snapshots",
            )


def plan_mark_shared(container: Container, record: model.ContainerMetadata) -> list[Command]:
    """Plan to let an HA-managed container run on every node, if these disks are all shared."""
    if not (container.resource and record.is_shared):
        return []
    meta = ("resource", "meta", container.resource, f"{SHARED_DISKS_META}=true")
    return [plan_pcs_cib_write(*meta), plan_delete_own_files(model.container_dir(container.name))]


def _plan_reserve(container: Container, new: DiskState) -> list[Command]:
    """Record a disk that does not exist yet as detached."""
    record = container.seen.record
    record = record.with_disks((*record.disks, new.disk.model_copy(update={"path": ""})))
    first, *others = plan_store(container, container.config, record)
    free = plan.require_no_disk(new.volumes, container.name, new.name)
    return [replace(first, preconditions=(free,)), *others]


def _plan_store_if_stopped(container: Container, record: model.ContainerMetadata) -> list[Command]:
    """Store the new disks, unless the container was started during the copy."""
    first, *others = plan_store(container, container.config, record)
    return [replace(first, preconditions=plan.require_stopped(container.seen)), *others]


def check_can_follow(container: Container, new: ContainerDisk) -> None:
    """Raise ContainerError if a node that takes the container over would lack the disk."""
    if new.is_shared or not local_daemons.is_cluster_configured():
        return
    is_replicated = container.key in parse_replication_jobs(container.cluster.texts())
    if is_replicated and isinstance(new.storage, Zfs):
        return
    if is_replicated or container.resource:
        kinds = "ZFS or shared storage" if is_replicated else "shared storage"
        raise ContainerError(
            f"the container {container.name} is {'replicated' if is_replicated else 'HA-managed'}, "
            f"so its disks must be on {kinds}",
            hint="Choose another storage with --storage.",
            code=ErrorCode.CONFLICT,
        )


def _find_disk(container: Container, selector: str) -> DiskState:
    for state in container.disks:
        if selector and selector in (str(state.disk), state.disk.path):
            return state
    raise ContainerError(
        f"the container {container.name} has no disk {selector}",
        hint=f"its disks: {', '.join(str(state.disk) for state in container.disks)}",
        code=ErrorCode.NOT_FOUND,
    )


def _find_detached(container: Container, selector: str) -> DiskState:
    state = _find_disk(container, selector)
    if state.disk.path:
        raise ContainerError(
            f"the disk {state.disk} is attached",
            hint=f"run: slipway container disk detach {container.name} {state.disk}",
            code=ErrorCode.CONFLICT,
        )
    return state


def _replace(container: Container, state: DiskState, **values: object) -> list[ContainerDisk]:
    disks = container.seen.record.disks
    return [disk.model_copy(update=values) if disk == state.disk else disk for disk in disks]


def _apply(request: ContainerRequest, commands: Iterable[Command]) -> Plan:
    return apply_plan(commands, dry_run=request.dry_run, undo=True)
