"""Creates the container that a backup of Proxmox VE describes. A failure undoes every step."""

from __future__ import annotations

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.operation import Plan, apply_plan
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import model, nics, query
from agent.guest_model.lxc.model import (
    ContainerDisk,
    ContainerMetadata,
    ContainerNetwork,
    ContainerSpec,
)
from agent.guest_model.port_policy import PortPolicy
from agent.guests.container import plan, rootfs
from agent.guests.container.creation import plan_in_cluster
from agent.guests.container.model import NestingRequest
from agent.guests.images.compression import find_decompressor
from agent.guests.metadata import MetadataRequest
from agent.guests.networking import disconnect_container_copy
from agent.guests.numbers.holding import reserving_number
from agent.guests.settings.events import creating
from agent.importing import adaptation
from agent.importing.container_source import CONFIG_FOLDER, ContainerSource
from agent.importing.firewall import prepare_firewall
from agent.importing.model import ForeignContainer
from agent.node import config
from agent.node.guest_lock import lock_guest
from agent.ownership.names import check_name_free


def create_container(source: ContainerSource, storage: str | None, *, dry_run: bool) -> Plan:
    """Create a stopped container with its own files, unchanged. Raises SlipwayError or OSError."""
    foreign = source.container
    container = ContainerSpec(
        name=model.check_name(foreign.name),
        network=model.NO_NIC,
        memory_bytes=foreign.memory_mib << 20,
        cores=foreign.cpu_limit,
        start_at_boot=foreign.start_at_boot,
        swap_bytes=foreign.swap_mib << 20,
    )
    record = ContainerMetadata(
        storage=query.choose_storage(config.load(), storage),
        disk_bytes=foreign.disk_bytes // 512 * 512,
        template="",
    )
    for path, size in foreign.volumes.items():
        disk = ContainerDisk(
            id=record.make_disk_id(), path=path, storage=record.storage, size_bytes=size
        )
        record = record.with_disks((*record.disks, disk))
    with (
        lock_guest(container.name, "guest import", skip=dry_run),
        reserving_number(
            foreign.number or None, "container", container.name, ClusterSnapshot(), dry_run=dry_run
        ),
    ):
        check_name_free("container", container.name, ClusterSnapshot())
        adaptation.check_identity_unused(foreign)
        decompressor = find_decompressor(source.path)
        commands = plan.plan_create(
            container,
            record,
            query.read_container_volumes(record.storage),
            source.path,
            extract=lambda path, root: rootfs.plan_extract_foreign(
                path, root, decompressor, CONFIG_FOLDER
            ),
            customize=(),
            edit=lambda text: _configure(text, foreign),
        )
        settings = prepare_firewall(foreign)
        with creating(
            "container", container.name, None, ClusterSnapshot(), dry_run=dry_run, settings=settings
        ):
            steps = plan_in_cluster(container.name, commands, ClusterSnapshot())
            return apply_plan(steps, dry_run=dry_run, undo=True)


def _configure(text: ContainerConfig, foreign: ForeignContainer) -> ContainerConfig:
    for index, nic in enumerate(foreign.nics):
        name, mac = nic.interface or f"eth{index}", nic.mac or query.generate_mac()
        network = ContainerNetwork(
            nic.network,
            mac,
            index=index,
            name=name,
            vlan=nic.vlan,
            rate=nic.rate_mbit,
            policy=PortPolicy(trunks=nic.trunks),
        )
        text = nics.with_nic(text, network)
        if nic.mtu:
            text = text.with_values({f"lxc.net.{index}.mtu": (str(nic.mtu),)})
        if not nic.is_connected:
            text = text.with_values({f"lxc.net.{index}.link": ()})
    if foreign.is_disconnected:
        text = disconnect_container_copy(foreign.name, text)
    if not foreign.cpu_limit:
        text = text.with_values({"lxc.cgroup2.cpu.max": ()})
    text = NestingRequest(nesting=foreign.nesting).apply_nesting(text)
    return MetadataRequest(**foreign.metadata).apply_metadata(text)
