"""The operations on containers."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from functools import cache

from agent.access.scopes import CONTAINER, CreationScope, ListScope, Visibility
from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.command_plan import Command
from agent.core.errors import ContainerError, ErrorCode
from agent.core.operation import Plan, Request, apply_plan, operation
from agent.core.progress import warn
from agent.core.sizes import parse_size
from agent.guest_model.document import parsing_definition
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import model, query, running
from agent.guest_model.lxc.state import RUNNING, STOPPED
from agent.guest_model.metadata import read_metadata, with_metadata
from agent.guest_model.spellings import has_network_files, with_network_files
from agent.guests import changes
from agent.guests.container import creation, plan, power, snapshots
from agent.guests.container.definition import (
    locate_container,
    locate_unless_replica,
    lock_container,
    plan_change,
    prepare_offline_change,
    read_container,
)
from agent.guests.container.details import describe_container
from agent.guests.container.dns import read_dns, with_dns
from agent.guests.container.grants import apply_grants
from agent.guests.container.migration import leftovers
from agent.guests.container.model import (
    CloneRequest,
    ContainerDetails,
    ContainerQuery,
    ContainerRequest,
    ContainerSummary,
    CreateRequest,
    CreateSnapshotRequest,
    RebootRequest,
    RenameRequest,
    RollbackRequest,
    SetRequest,
    SnapshotDetails,
    SnapshotRequest,
    StopRequest,
    TemplateRequest,
)
from agent.guests.container.networks import plan_change_with_network_files
from agent.guests.driver import Shutdown, check_runs_nowhere_else, load_driver
from agent.guests.power import choose_power_node, plan_stop, start, stop, suspend
from agent.ha.query import check_still_fails_over
from agent.node.guest_lock import lock_guest
from agent.ownership.ha_containers import list_containers_with_state


def _keep_containers(rows: Iterable[ContainerSummary], visible: Visibility) -> object:
    return tuple(row for row in rows if visible.has_guest(row.name, "container"))


@operation("container.list", role=Role.VIEWER, changes=False, scope=ListScope(_keep_containers))
def list_local_containers(_request: Request) -> tuple[ContainerSummary, ...]:
    """List this node's containers. LXC and each storage are queried once."""
    group_snapshots = cache(query.group_snapshots_by_container)

    def summarize(name: str, text: str, state: str, addresses: tuple[str, ...]) -> ContainerSummary:
        record = query.find_metadata(name, text)
        settings = lxc.parse_settings(lxc.parse_config_values(text))
        return ContainerSummary(
            name=name,
            state=state,
            addresses=addresses if state == RUNNING else (),
            memory_bytes=settings.memory_bytes,
            cores=settings.cores,
            disk_bytes=record.disk_bytes,
            start_at_boot=settings.start_at_boot,
            snapshots=tuple(group_snapshots(record.storage).get(record.root.name_for(name), ())),
            template=record.template,
        )

    return tuple(summarize(*row) for row in list_containers_with_state())


@operation(
    "container.show", role=Role.VIEWER, changes=False, locate=locate_container, scope=CONTAINER
)
def show_container(request: ContainerQuery, cluster: ClusterSnapshot) -> ContainerDetails:
    """Return a container's settings, and name those that wait for a restart."""
    with parsing_definition(request.name):
        return describe_container(read_container(request.name, cluster))


@operation(
    "container.create",
    role=Role.ADMINISTRATOR,
    changes=True,
    task=True,
    locate=creation.choose_node_for,
    scope=CreationScope("container"),
)
def create_from_template(request: CreateRequest, cluster: ClusterSnapshot) -> Plan:
    """Create a container from a template. If that fails, nothing is left behind."""
    with lock_guest(model.check_name(request.name), "container create", skip=request.dry_run):
        created = creation.create_container(request, cluster)
        cluster.refresh()
        boot = load_driver("container").plan_start(request.name, cluster) if request.start else ()
        return created + apply_plan(boot, dry_run=request.dry_run)


@operation(
    "container.clone",
    role=Role.ADMINISTRATOR,
    changes=True,
    task=True,
    locate=locate_container,
    scope=CreationScope("container", "new", source="name"),
)
def create_clone(request: CloneRequest, cluster: ClusterSnapshot) -> Plan:
    """Clone a container on its node."""
    return creation.clone_container(request, cluster)


@operation(
    "container.set", role=Role.ADMINISTRATOR, changes=True, locate=locate_container, scope=CONTAINER
)
def change_settings(request: SetRequest, cluster: ClusterSnapshot) -> Plan:
    """Change a container's limits, DNS settings, grants and metadata. Limits apply at once."""
    values = {}
    if request.memory is not None:
        values[running.MEMORY_KEY] = str(parse_size(request.memory, model.MIN_MEMORY_BYTES))
    if request.cores is not None:
        time = round(creation.parse_quota(request.cores) * lxc.CPU_PERIOD)
        values[running.CPU_KEY] = f"{time or 'max'} {lxc.CPU_PERIOD}"
    if request.swap is not None:
        values[running.SWAP_KEY] = str(creation.parse_swap(request.swap))
    if request.start_at_boot is not None:
        values[lxc.AUTOSTART_KEY] = str(int(request.start_at_boot))
    with lock_container(request.name, "set", cluster, skip=request.dry_run) as container:
        if request.revision not in ("", container.revision):
            raise ContainerError(
                f"detected modified configuration: {request.name} has been changed meanwhile",
                hint="Read its settings again, and repeat the change.",
                code=ErrorCode.CONFLICT,
            )
        config = container.config.with_values({key: (value,) for key, value in values.items()})
        config = request.apply_nesting(request.apply_weight(config))
        config = apply_grants(request, config, container.name, container.seen.record)
        if container.resource:
            check_still_fails_over(container.name, container.config.parts, config.parts)
        config = with_dns(request.apply_metadata(config), request.apply_dns(read_dns(config)))
        config = with_network_files(config, request.network_files)
        resumes = has_network_files(config) and not has_network_files(container.config)
        if read_dns(config) == read_dns(container.config) and not resumes:
            return _apply(request, plan_change(container, config))
        commands = plan_change_with_network_files(container, config, dry_run=request.dry_run)
        return _apply(request, commands)


@operation(
    "container.template",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def convert_to_template(request: TemplateRequest, cluster: ClusterSnapshot) -> Plan:
    """Make a stopped container a source of clones that cannot start, or revert that."""
    with lock_container(request.name, "template", cluster, skip=request.dry_run) as container:
        plan.check_stopped(container.seen)
        if container.resource and not request.undo:
            raise ContainerError(
                f"the container {request.name} is HA-managed, but a template never runs",
                hint=f"run: slipway ha remove {request.name}",
                code=ErrorCode.CONFLICT,
            )
        metadata = read_metadata(container.config).model_copy(update={"template": not request.undo})
        config = container.config.with_values({} if request.undo else {lxc.AUTOSTART_KEY: ("0",)})
        return _apply(request, plan_change(container, with_metadata(config, metadata)))


@operation(
    "container.rename",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def rename_container(request: RenameRequest, cluster: ClusterSnapshot) -> Plan:
    """Rename a stopped container, its disks and its host name."""
    new = model.check_name(request.new)
    return changes.rename_guest("container", request.name, new, cluster, dry_run=request.dry_run)


def _locate_power(request: ContainerRequest) -> str:
    return choose_power_node(request.name, "container")


@operation(
    "container.start", role=Role.OPERATOR, changes=True, locate=_locate_power, scope=CONTAINER
)
def boot_container(request: ContainerRequest, cluster: ClusterSnapshot) -> Plan:
    """Start a container, and wait until its init is running."""
    return start("container", request.name, cluster, dry_run=request.dry_run)


@operation(
    "container.stop", role=Role.OPERATOR, changes=True, locate=_locate_power, scope=CONTAINER
)
def shut_down_container(request: StopRequest, cluster: ClusterSnapshot) -> Plan:
    """Shut down a container, and wait until it has stopped."""
    how = Shutdown(request.force, request.timeout, request.force_after_timeout)
    return stop("container", request.name, how, cluster, dry_run=request.dry_run)


@operation(
    "container.reboot", role=Role.OPERATOR, changes=True, locate=locate_container, scope=CONTAINER
)
def reboot_container(request: RebootRequest, cluster: ClusterSnapshot) -> Plan:
    """Shut down a container and start it, which applies its pending changes."""
    with lock_container(request.name, "reboot", cluster, skip=request.dry_run) as container:
        if local_daemons.is_cluster_configured():
            # Without quorum, the container would stay stopped.
            cluster.require_quorum()
        how = Shutdown(request.force, request.timeout, request.force_after_timeout)
        return _apply(request, power.plan_reboot(container, how))


@operation(
    "container.suspend", role=Role.OPERATOR, changes=True, locate=locate_container, scope=CONTAINER
)
def suspend_container(request: ContainerRequest, cluster: ClusterSnapshot) -> Plan:
    """Freeze a container's processes. They keep their memory."""
    return suspend("container", request.name, cluster, suspended=True, dry_run=request.dry_run)


@operation(
    "container.resume", role=Role.OPERATOR, changes=True, locate=locate_container, scope=CONTAINER
)
def resume_container(request: ContainerRequest, cluster: ClusterSnapshot) -> Plan:
    """Let a suspended container continue."""
    return suspend("container", request.name, cluster, suspended=False, dry_run=request.dry_run)


@operation(
    "container.remove",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_unless_replica,
    scope=CONTAINER,
)
def remove_container(request: ContainerRequest, cluster: ClusterSnapshot) -> Plan:
    """Delete a container with its disks and snapshots, or what a migration has left of it here."""
    name, dry_run = request.name, request.dry_run
    with lock_guest(name, "container delete", skip=dry_run):
        if commands := leftovers.plan_discard(name):
            return _apply(request, commands)
        return changes.delete_guest("container", name, cluster, dry_run=dry_run)


@operation(
    "container.snapshot.list",
    role=Role.VIEWER,
    changes=False,
    locate=locate_container,
    scope=CONTAINER,
)
def list_container_snapshots(
    request: ContainerQuery, cluster: ClusterSnapshot
) -> tuple[SnapshotDetails, ...]:
    """List a container's snapshots, oldest first."""
    with parsing_definition(request.name):
        return snapshots.describe_snapshots(read_container(request.name, cluster))


@operation(
    "container.snapshot.create",
    role=Role.ADMINISTRATOR,
    changes=True,
    task=True,
    locate=locate_container,
    scope=CONTAINER,
)
def create_snapshot(request: CreateSnapshotRequest, cluster: ClusterSnapshot) -> Plan:
    """Take a snapshot of a container's attached disks."""
    with lock_guest(request.name, "container snapshot", skip=request.dry_run):
        cluster.refresh()
        container = read_container(request.name, cluster)
        label = model.check_snapshot_name(request.snapshot)
        check_runs_nowhere_else("container", request.name, container, cluster)
        if not container.seen.is_active and any(x.disk.is_shared for x in container.disks):
            # Pacemaker must not start it on another node while its disks are copied.
            container = prepare_offline_change(container, dry_run=request.dry_run)
        taken = _apply(request, plan.plan_snapshot(container.seen, label, container.volumes))
        if not request.dry_run:
            snapshots.record_snapshot(request, container)
        return taken


@operation(
    "container.snapshot.remove",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_unless_replica,
    scope=CONTAINER,
)
def delete_snapshot(request: SnapshotRequest, cluster: ClusterSnapshot) -> Plan:
    """Delete a snapshot of a container's disks."""
    with lock_guest(request.name, "container snapshot", skip=request.dry_run):
        cluster.refresh()
        container = read_container(request.name, cluster)
        commands = plan.plan_delete_snapshot(container.seen, request.snapshot, container.volumes)
        return _apply(request, commands)


@operation(
    "container.rollback",
    role=Role.ADMINISTRATOR,
    changes=True,
    task=True,
    locate=locate_unless_replica,
    scope=CONTAINER,
)
def roll_back_to_snapshot(request: RollbackRequest, cluster: ClusterSnapshot) -> Plan:
    """Roll a container's disks back to a snapshot. Its settings stay as they are."""
    done = _roll_back(request, cluster)
    if request.start:
        done += start("container", request.name, cluster, dry_run=request.dry_run)
    return done


def _roll_back(request: RollbackRequest, cluster: ClusterSnapshot) -> Plan:
    with lock_container(request.name, "rollback", cluster, skip=request.dry_run) as container:
        if request.force and container.seen.is_active:
            # The rollback is planned first, so that an impossible one does not stop the container.
            stopped = replace(container.seen, state=STOPPED)
            later = plan.plan_rollback(stopped, request.snapshot, container.volumes)
            killed = _apply(
                request, plan_stop("container", request.name, Shutdown(force=True), cluster)
            )
            if request.dry_run:
                return killed + _apply(request, later)
            cluster.refresh()
            container = read_container(request.name, cluster)
        container = prepare_offline_change(container, dry_run=request.dry_run)
        commands = plan.plan_rollback(container.seen, request.snapshot, container.volumes)
        for disk in container.disks:
            if disk.disk.path and request.snapshot not in disk.snapshots:
                warn(f"the volume {disk.disk} lacks the snapshot, and is not rolled back")
        return _apply(request, commands)


def _apply(request: ContainerRequest, commands: Iterable[Command]) -> Plan:
    return apply_plan(commands, dry_run=request.dry_run, undo=True)
