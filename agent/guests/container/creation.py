"""Creates containers: from an archive of a root file system, or as clones."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import replace

from agent.access.node_access import check_clone_source
from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command
from agent.core.errors import ContainerError, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.process import run
from agent.core.progress import warn
from agent.core.sizes import parse_size
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import model, nics, query
from agent.guest_model.lxc.model import (
    METADATA_FILE,
    ContainerDisk,
    ContainerMetadata,
    ContainerNetwork,
    ContainerSpec,
)
from agent.guest_model.parts import DeviceKind
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guest_model.spellings import SYSTEM, UNMANAGED, with_network_files
from agent.guests.container import attachment, networks, plan, rootfs
from agent.guests.container.definition import Container, read_container
from agent.guests.container.dns import DnsSettings, read_dns, with_dns
from agent.guests.container.grants import apply_grants
from agent.guests.container.model import CloneRequest, CreateRequest, VolumeSettings
from agent.guests.metadata import MetadataRequest
from agent.guests.networking import DEFAULT_BRIDGE
from agent.guests.numbers.holding import reserving_number
from agent.guests.placement.choice import choose_node
from agent.guests.placement.new_guests import has_rules
from agent.guests.placement.operations import GuestNeeds
from agent.guests.settings.events import creating
from agent.guests.templates.store import TemplateStore
from agent.guests.vm.definition import plan_publish
from agent.ha.placement.planner import Tenant
from agent.node import config
from agent.node.guest_lock import lock_guest, lock_guests
from agent.ownership import owner
from agent.ownership.keys import make_guest_key
from agent.ownership.names import check_name_free
from agent.storage import registry
from agent.storage.model import RemoteStorage

MAX_PASSWORD_BYTES = 256


def choose_node_for(request: CreateRequest) -> str:
    """Return the best member, if the request allows another node than this one.

    Scripts create a container and then use it on the calling node, so only a container with shared
    storage or rules is placed automatically.
    """
    if request.binds or request.devices:
        return ""
    is_shared = isinstance(registry.load().get(request.storage or ""), RemoteStorage)
    if not (request.any_node or is_shared or has_rules(request.name, ClusterSnapshot())):
        return ""
    with suppress(SlipwayError):
        storages = (request.storage, *(volume.storage for volume in request.volumes))
        needs = GuestNeeds(
            storages=tuple(filter(None, storages)),
            bridges=tuple(x.bridge or DEFAULT_BRIDGE for x in (request, *request.nics)),
            files=(TemplateStore().get(request.template).path,),
        )
        key = make_guest_key("container", request.name)
        return choose_node(needs, Tenant(key, memory=parse_size(request.memory, smallest=0)))
    return ""


def create_container(request: CreateRequest, cluster: ClusterSnapshot) -> Plan:
    """Create a stopped container from a template. After a failure, nothing is left behind."""
    dns = request.apply_dns(DnsSettings())
    made = {} if request.no_default_nic else {0: networks.make_nic(request, {})}
    for settings in request.nics:
        nic = networks.make_nic(settings, made, settings.index)
        made[nic.index] = nic
    made = {index: networks.with_name_servers(nic, dns) for index, nic in made.items()}
    container = ContainerSpec(
        name=model.check_name(request.name),
        network=made.pop(0, model.NO_NIC),
        memory_bytes=parse_size(request.memory, model.MIN_MEMORY_BYTES),
        cores=parse_quota(request.cores),
        start_at_boot=request.start_at_boot,
        more_networks=tuple(made.values()),
        swap_bytes=parse_swap(request.swap),
    )
    record = ContainerMetadata(
        storage=query.choose_storage(config.load(), request.storage),
        disk_bytes=parse_size(request.disk, model.MIN_DISK_BYTES),
        template=request.template,
    )
    for volume in request.volumes:
        record = record.with_disks((*record.disks, make_volume(record, volume)))

    def edit(new: ContainerConfig) -> ContainerConfig:
        new = with_dns(request.apply_weight(request.apply_metadata(new)), dns)
        new = with_network_files(request.apply_nesting(new), request.network_files)
        return apply_grants(request, new, container.name, record)

    with (
        lock_guest(container.name, "container create", skip=request.dry_run),
        reserving_number(
            request.number, "container", container.name, cluster, dry_run=request.dry_run
        ),
    ):
        check_name_free("container", container.name, cluster)
        archive = TemplateStore().get(request.template).path
        volumes = query.read_container_volumes(record.storage)
        root = volumes[container.name].path
        is_unmanaged = request.spellings.get(SYSTEM) == UNMANAGED
        writes = not is_unmanaged if request.network_files is None else request.network_files
        customize = [rootfs.plan_write_host_settings(container, root, network_files=writes)]
        if (password := _hash_password(request)) or request.ssh_keys:
            customize.append(rootfs.plan_set_login(root, password, request.ssh_keys))
        commands = plan.plan_create(
            container,
            record,
            volumes,
            archive,
            customize=customize,
            edit=edit,
        )
        with creating("container", container.name, request.pool, cluster, dry_run=request.dry_run):
            return apply_plan(
                plan_in_cluster(container.name, commands, cluster),
                dry_run=request.dry_run,
                undo=True,
            )


def parse_quota(text: str) -> float:
    """Parse a number of cores, or "all", which gives 0. Raises ContainerError."""
    return 0 if text == "all" else model.parse_cores(text)


def parse_swap(text: str) -> int:
    """Parse a size, or "0". Raises ContainerError."""
    return 0 if text == "0" else parse_size(text, 0)


def make_volume(record: ContainerMetadata, volume: VolumeSettings) -> ContainerDisk:
    """Return a further disk for a container. Raises SlipwayError."""
    check_path_unused(record, volume.path)
    if len(record.volumes) >= model.MAX_VOLUMES:
        raise ContainerError(f"a container can have at most {model.MAX_VOLUMES} volumes")
    own = record.storage
    return ContainerDisk(
        id=record.make_disk_id(),
        path=volume.path,
        storage=query.choose_storage(config.load(), volume.storage) if volume.storage else own,
        size_bytes=parse_size(volume.size, model.MIN_DISK_BYTES),
    )


def check_path_unused(record: ContainerMetadata, path: str) -> None:
    """Raise ContainerError if the container has a volume at this path."""
    if any(disk.path == path for disk in record.volumes):
        raise ContainerError(f"the container already has a volume at {path}", field="path")


def _hash_password(request: CreateRequest) -> str:
    """Every distribution's C library knows SHA-512 crypt, whereas musl lacks yescrypt."""
    password = request.password.get_secret_value()
    if not password.isprintable() or len(password.encode()) > MAX_PASSWORD_BYTES:
        raise ContainerError(f"a password is one line of at most {MAX_PASSWORD_BYTES} bytes")
    argv = ["openssl", "passwd", "-6", "-stdin"]
    return run(argv, input=f"{password}\n").stdout.strip() if password else ""


def clone_container(request: CloneRequest, cluster: ClusterSnapshot) -> Plan:
    """Clone a container, and warn about the parts that are not copied."""
    new = model.check_name(request.new)
    with (
        reserving_number(request.number, "container", new, cluster, dry_run=request.dry_run),
        lock_guests((request.name, new), "container clone", skip=request.dry_run),
    ):
        cluster.refresh()
        source = read_container(request.name, cluster)
        check_clone_source(source.name, source.config)
        own = {n: networks.renew_nic(nic) for n, nic in nics.parse_nics(source.config).items()}
        first = own.pop(0, ContainerNetwork("", query.generate_mac()))
        dns = read_dns(source.config)
        more = tuple(networks.with_name_servers(nic, dns) for nic in own.values() if nic.bridge)
        first = networks.with_name_servers(networks.change_nic(first, request), dns)
        if request.interface:
            networks.check_conflicts(first, own)
        container = ContainerSpec(new, first, 0, 0, False, more)
        check_name_free("container", new, cluster)
        storage = query.choose_storage(config.load(), request.storage) if request.storage else None
        target = (storage, query.read_container_volumes(storage)) if storage else None
        seen, release = attachment.plan_release(source.seen)
        described = MetadataRequest(description=request.description).apply_metadata(source.config)
        seen = replace(seen, configuration=described.text)
        commands = release + plan.plan_clone(
            seen, container, source.volumes, linked=request.linked, target=target
        )
        _warn_about_uncopied_parts(source, new)
        with creating("container", new, request.pool, cluster, dry_run=request.dry_run):
            return apply_plan(
                plan_in_cluster(new, commands, cluster), dry_run=request.dry_run, undo=True
            )


def plan_in_cluster(
    name: str, commands: Iterable[Command], cluster: ClusterSnapshot
) -> Iterator[Command]:
    """Add the cluster's steps to the plan of a new container, which is published last.

    The name is checked again once other members can see it, in case one creates it meanwhile.
    """

    def write_and_check(write: Callable[[], object]) -> None:
        write()
        cluster.refresh()
        owner.check_name_unused_elsewhere(name, cluster)

    metadata = str(model.container_dir(name) / METADATA_FILE)
    yield from (replace(x, guard=write_and_check) if x.writes == metadata else x for x in commands)
    if local_daemons.is_cluster_configured():
        yield plan_publish([make_guest_key("container", name)], cluster)


def _warn_about_uncopied_parts(source: Container, new: str) -> None:
    verdict = group_devices_by_action(source.config.parts, GuestOperation.CLONE)
    for part in verdict.omitted:
        warn(f"{new}: left out of the clone: {part}")
    for part in verdict.refused:
        warn(f"{new}: copied unchanged, so check that it suits the clone: {part}")
    for disk in source.disks:
        if not disk.disk.path:
            warn(f"{new}: left out of the clone: the detached disk {disk.disk}")
        for path in query.list_nested_subvolumes(disk.name, disk.disk.storage):
            warn(f"{new}: left out of the clone: btrfs subvolume {path}")
    for part in (part for part in verdict.carried if part.kind is DeviceKind.MOUNT):
        warn(f"{new}: not copied, but shared with {source.name}: {part}")
