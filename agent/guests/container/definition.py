"""Finds, locks and changes a container, whether it is running, stopped or HA-managed."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Protocol
from uuid import uuid4

from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, plan_replace_file, plan_write_file
from agent.core.errors import ContainerError, ErrorCode
from agent.core.progress import report_note
from agent.guest_model.container import ContainerConfig
from agent.guest_model.identity import read_identity, with_identity
from agent.guest_model.lxc import query, running
from agent.guest_model.lxc.model import CONFIG_FILE, METADATA_FILE, ContainerMetadata, container_dir
from agent.guest_model.lxc.record import with_disks
from agent.guest_model.lxc.state import INCOMPLETE, ContainerState, DiskState
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guests.container import attachment, plan
from agent.guests.driver import lock_owned_guest
from agent.guests.location import locate
from agent.guests.power import find_resource
from agent.guests.vm.definition import plan_publish_change
from agent.ha import query as ha
from agent.ha.model import HaResource, parse_ha_resources
from agent.ownership.copies import write_copy
from agent.ownership.ha_containers import read_owned_container
from agent.ownership.keys import hash_definition, make_guest_key
from agent.ownership.publishing import store_managed_definition


class _Named(Protocol):
    @property
    def name(self) -> str:
        """The container's name."""


def locate_container(request: _Named) -> str:
    """Return the member that has the request's container."""
    return locate(request.name, "container")


def locate_unless_replica(request: _Named) -> str:
    """On a node with a replica the user may mean the replica, so the original is left alone."""
    return "" if query.is_name_used(request.name) else locate_container(request)


@dataclass(frozen=True)
class Container:
    """A container of this node.

    Attributes:
        cluster: The snapshot with which it was read, which its changes use too.
        resource: Its Pacemaker resource, if it is HA-managed.
    """

    seen: ContainerState
    volumes: ContainerVolumes
    cluster: ClusterSnapshot = field(compare=False, repr=False)
    resource: str = ""

    @property
    def name(self) -> str:
        """The container's name."""
        return self.seen.name

    @property
    def key(self) -> str:
        """The container's key in the cluster."""
        return make_guest_key("container", self.name)

    @property
    def config(self) -> ContainerConfig:
        """The configuration of its next start."""
        return ContainerConfig(self.seen.configuration)

    @property
    def is_run_by_ha(self) -> bool:
        """Whether Pacemaker runs the container on this node."""
        return bool(self.resource) and self.seen.is_active

    def keep_identity(self, config: ContainerConfig) -> ContainerConfig:
        """Return a changed configuration with the container's identity, or with its first one."""
        return with_identity(config, read_identity(self.config) or str(uuid4()))

    @property
    def revision(self) -> str:
        """A value that changes with its configuration."""
        return hash_definition(self.seen.configuration)

    @property
    def disks(self) -> tuple[DiskState, ...]:
        """All disks, beginning with the root disk."""
        return self.seen.list_disks(self.volumes)

    def read_ha_resource(self) -> HaResource | None:
        """Return the settings of its Pacemaker resource."""
        return (
            parse_ha_resources(self.cluster.configuration).get(self.key) if self.resource else None
        )


def read_container(name: str, cluster: ClusterSnapshot) -> Container:
    """Read a container of this node. Raises SlipwayError."""
    resource = find_resource("container", name, cluster)
    seen = read_owned_container(name, managed=bool(resource))
    return Container(seen, query.read_container_volumes(seen.record.storage), cluster, resource)


@contextmanager
def lock_container(
    name: str, operation: str, cluster: ClusterSnapshot, *, skip: bool = False
) -> Iterator[Container]:
    """Lock and read a container. Raises SlipwayError unless this node may change it."""
    verb, read = f"container {operation}", partial(read_container, cluster=cluster)
    with lock_owned_guest("container", name, verb, read, cluster, skip=skip) as found:
        yield found


def prepare_offline_change(container: Container, *, dry_run: bool) -> Container:
    """Return a stopped container with its disks released. Raises SlipwayError if it may run."""
    plan.check_stopped(container.seen)
    if container.resource:
        container.cluster.refresh()
    if resource := container.read_ha_resource():
        place = ha.read_placement(container.key, container.cluster)
        if resource.wanted != "stopped" or (place and place.node):
            raise ContainerError(
                f"the container {container.name} is HA-managed, and Pacemaker may run it",
                hint=f"run: slipway container stop {container.name}",
                code=ErrorCode.CONFLICT,
            )
    if dry_run or not any(disk.is_mounted_by_hook for disk in container.seen.record.disks):
        return container
    attachment.release_disks(container.name, container.seen.record)
    return read_container(container.name, container.cluster)


def plan_store(
    container: Container, config: ContainerConfig, record: ContainerMetadata | None = None
) -> list[Command]:
    """Plan to store a configuration, and with `record` other disks. Each file changes atomically.

    Raises SlipwayError if the container is incomplete, or if its cluster has no quorum.
    """
    name, folder, copy = container.name, container_dir(container.name), container.seen.copy
    if container.seen.state == INCOMPLETE:
        raise ContainerError(
            f"the creation of the container {name} was interrupted",
            hint=f"run: slipway container delete {name}",
            code=ErrorCode.CONFLICT,
        )
    if local_daemons.is_cluster_configured():
        container.cluster.require_quorum()
    config = container.keep_identity(config)
    text = with_disks(config.text, name, record) if record else config.text
    commands = []
    if copy:
        write = partial(write_copy, copy, text)
        store = partial(store_managed_definition, container.key, text, write, container.cluster)
        commands.append(replace(plan_write_file(copy, text, "0600"), call=store))
    if (folder / CONFIG_FILE).exists():
        commands.append(plan_replace_file(folder / CONFIG_FILE, text))
    if record and (folder / METADATA_FILE).exists():
        commands.append(plan_replace_file(folder / METADATA_FILE, plan.format_metadata(record)))
    return commands


def plan_change(
    container: Container, config: ContainerConfig, record: ContainerMetadata | None = None
) -> list[Command]:
    """Plan to apply a configuration as far as a running container allows, and to store it."""
    stored, seen = plan_store(container, config, record), container.seen
    if not seen.is_active:
        return [*stored, plan_announce(container)]
    before = running.read_running_config(seen)
    live, after = running.plan_live_change(seen.name, before, config)
    new = ContainerConfig(with_disks(config.text, seen.name, record)) if record else config

    def record_and_store(store: Callable[[], object]) -> None:
        running.record_running_config(seen, after)
        try:
            store()
        except BaseException:
            running.record_running_config(seen, before)
            raise
        if pending := running.list_pending(after, new):
            report_note(f"slipway: these changes wait for a restart: {', '.join(pending)}")

    return [
        *live,
        replace(stored[0], guard=record_and_store),
        *stored[1:],
        plan_announce(container),
    ]


def plan_announce(container: Container) -> Command:
    """Plan to send the stored configuration to the other members. Nothing is undone after it."""
    return plan_publish_change(
        "container", container.name, container.cluster, managed=bool(container.resource)
    )
