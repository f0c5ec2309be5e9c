"""The operations on containers."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import cache

from agent.core.caller import Role
from agent.core.command_plan import Command
from agent.core.operation import Plan, Request, apply_plan, operation
from agent.core.progress import warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.parts import DeviceKind
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guests import power
from agent.guests.container_lifecycle.model import (
    CloneRequest,
    ContainerQuery,
    ContainerRequest,
    ContainerSummary,
    CreateRequest,
    NetworkRequest,
    SnapshotRequest,
    StopRequest,
)
from agent.guests.containers import lxc, model, plan, query
from agent.guests.containers.model import ContainerMetadata, ContainerNetwork, ContainerSpec
from agent.guests.containers.plan import ContainerState
from agent.guests.containers.volumes import VolumeBackend
from agent.guests.definitions import owner
from agent.guests.definitions.limits import check_guest_limit
from agent.guests.definitions.model import make_guest_key
from agent.guests.templates.store import TemplateStore
from agent.node import config
from agent.node.guest_lock import lock_guest, lock_guests


def _locate(request: ContainerQuery | ContainerRequest | CloneRequest) -> str:
    return owner.locate_guest(request.name, "container")


def _locate_unless_replica(request: ContainerRequest) -> str:
    """On a node with a replica the user may mean the replica, so the original is left alone."""
    return "" if query.is_name_used(request.name) else _locate(request)


@operation("container.list", role=Role.VIEWER, changes=False)
def list_local_containers(_request: Request) -> tuple[ContainerSummary, ...]:
    """List this node's containers. LXC and each storage are queried once."""
    names = query.list_containers()
    states = query.list_states_and_addresses() if names else {}
    group_snapshots = cache(query.group_snapshots_by_container)

    def summarize(name: str) -> ContainerSummary:
        record = query.read_metadata(model.container_dir(name))
        settings = lxc.parse_settings(lxc.parse_config_values(query.read_configuration(name)))
        state, addresses = states.get(name, (plan.INCOMPLETE, ()))
        return ContainerSummary(
            name=name,
            state=state,
            addresses=addresses if state == plan.RUNNING else (),
            memory_bytes=settings.memory_bytes,
            cores=settings.cores,
            disk_bytes=record.disk_bytes,
            start_at_boot=settings.start_at_boot,
            snapshots=tuple(group_snapshots(record.storage).get(name, ())),
            template=record.template,
        )

    return tuple(map(summarize, names))


@operation("container.create", role=Role.ADMINISTRATOR, changes=True, task=True)
def create_from_template(request: CreateRequest) -> Plan:
    """Create a container from a template. After a failure, nothing is left behind."""
    container = ContainerSpec(
        name=model.check_name(request.name),
        network=_make_network(request),
        memory_bytes=model.parse_size(request.memory, model.MIN_MEMORY_BYTES),
        cores=model.parse_cores(request.cores),
        start_at_boot=request.start_at_boot,
    )
    record = ContainerMetadata(
        storage=query.choose_storage(config.load(), request.storage),
        disk_bytes=model.parse_size(request.disk, model.MIN_DISK_BYTES),
        template=request.template,
    )
    with lock_guest(container.name, "container create", skip=request.dry_run):
        _check_can_add(container.name)
        template = TemplateStore().get(request.template)
        volumes = query.read_volume_backend(record.storage)
        commands = plan.plan_create(container, record, volumes, template.path)
        return _apply(request, _recheck_name(container.name, commands))


@operation("container.clone", role=Role.ADMINISTRATOR, changes=True, task=True, locate=_locate)
def create_clone(request: CloneRequest) -> Plan:
    """Clone a container on its node, and warn about the parts that are not copied."""
    new = model.check_name(request.new)
    with lock_guests((request.name, new), "container clone", skip=request.dry_run):
        source = query.read_container(request.name)
        container = ContainerSpec(name=new, network=_make_network(request), memory_bytes=0, cores=0)
        _check_can_add(new)
        commands = plan.plan_clone(source, container, _read_backend(source), linked=request.linked)
        _warn_about_uncopied_parts(source, new)
        return _apply(request, _recheck_name(new, commands))


@operation("container.start", role=Role.OPERATOR, changes=True, locate=_locate)
def boot_container(request: ContainerRequest) -> Plan:
    """Start a container, and wait until its init is running."""
    with lock_guest(request.name, "container start", skip=request.dry_run):
        current = query.read_container(request.name)
        repair = plan.plan_undo_interrupted_rollback(current, _read_backend(current))
        return _apply(request, (*repair, *power.plan_container_start(request.name)))


@operation("container.stop", role=Role.OPERATOR, changes=True, locate=_locate)
def shut_down_container(request: StopRequest) -> Plan:
    """Shut down a container."""
    # A forced stop is for emergencies, so it does not wait for a backup.
    with lock_guest(request.name, "container stop", skip=request.dry_run or request.force):
        query.read_container(request.name)
        return _apply(request, (lxc.plan_lxc_stop(request.name, force=request.force),))


@operation("container.remove", role=Role.ADMINISTRATOR, changes=True, locate=_locate_unless_replica)
def remove_container(request: ContainerRequest) -> Plan:
    """Delete a container with its disk and snapshots."""
    with lock_guest(request.name, "container remove", skip=request.dry_run):
        current = query.read_container(request.name)
        owner.check_owned_locally("container", request.name)
        return _apply(request, plan.plan_delete(current, _read_backend(current)))


@operation("container.snapshot.list", role=Role.VIEWER, changes=False, locate=_locate)
def list_container_snapshots(request: ContainerQuery) -> tuple[str, ...]:
    """List a container's snapshots, oldest first."""
    return query.read_container(request.name).snapshots


@operation("container.snapshot.create", role=Role.ADMINISTRATOR, changes=True, locate=_locate)
def create_snapshot(request: SnapshotRequest) -> Plan:
    """Take a snapshot of a container's disk."""
    with lock_guest(request.name, "container snapshot", skip=request.dry_run):
        current = query.read_container(request.name)
        label = model.check_snapshot_name(request.snapshot)
        return _apply(request, plan.plan_snapshot(current, label, _read_backend(current)))


@operation(
    "container.snapshot.remove",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=_locate_unless_replica,
)
def delete_snapshot(request: SnapshotRequest) -> Plan:
    """Delete a snapshot of a container's disk."""
    with lock_guest(request.name, "container snapshot", skip=request.dry_run):
        current = query.read_container(request.name)
        commands = plan.plan_delete_snapshot(current, request.snapshot, _read_backend(current))
        return _apply(request, commands)


@operation(
    "container.rollback", role=Role.ADMINISTRATOR, changes=True, locate=_locate_unless_replica
)
def roll_back_to_snapshot(request: SnapshotRequest) -> Plan:
    """Roll a stopped container's disk back to a snapshot."""
    with lock_guest(request.name, "container rollback", skip=request.dry_run):
        current = query.read_container(request.name)
        owner.check_owned_locally("container", request.name)
        commands = plan.plan_rollback(current, request.snapshot, _read_backend(current))
        return _apply(request, commands)


def _check_can_add(name: str) -> None:
    query.check_name_unused(name)
    owner.check_name_unused_elsewhere(name)
    check_guest_limit(make_guest_key("container", name))


def _recheck_name(name: str, commands: Iterable[Command]) -> Iterator[Command]:
    """Check the name again once other members can see it, in case one creates it meanwhile."""

    def write_and_check(write: Callable[[], object]) -> None:
        write()
        owner.check_name_unused_elsewhere(name)

    metadata = str(model.container_dir(name) / plan.METADATA_FILE)
    return (replace(x, guard=write_and_check) if x.writes == metadata else x for x in commands)


def _warn_about_uncopied_parts(source: ContainerState, new: str) -> None:
    parts = ContainerConfig(source.configuration).parts
    verdict = group_devices_by_action(parts, GuestOperation.CLONE)
    for part in verdict.omitted:
        warn(f"{new}: left out of the clone: {part}")
    for path in query.list_nested_subvolumes(source.name, source.record.storage):
        warn(f"{new}: left out of the clone: btrfs subvolume {path}")
    for part in (part for part in verdict.carried if part.kind is DeviceKind.MOUNT):
        warn(f"{new}: not copied, but shared with {source.name}: {part}")


def _make_network(request: NetworkRequest) -> ContainerNetwork:
    if request.bridge is not None:
        query.check_bridge(request.bridge)
    addresses = model.parse_addresses(request.addresses)
    return ContainerNetwork(
        bridge=request.bridge or "",
        mac=query.generate_mac(),
        addresses=addresses,
        gateways=model.parse_gateways(request.gateways, addresses),
        name_servers=query.list_name_servers() if addresses else (),
    )


def _read_backend(container: ContainerState) -> VolumeBackend:
    return query.read_volume_backend(container.record.storage)


def _apply(request: ContainerRequest | NetworkRequest, commands: Iterable[Command]) -> Plan:
    return apply_plan(commands, dry_run=request.dry_run, undo=True)
