"""Describes a container for `slipway container show`."""

from __future__ import annotations

from agent.cluster.names import local_node_name
from agent.guest_model.metadata import read_metadata
from agent.guests.container_lifecycle.definition import Container
from agent.guests.container_lifecycle.model import ContainerDetails, DiskDetails, NicDetails
from agent.guests.containers import lxc, nics, running
from agent.guests.containers.model import ContainerNetwork
from agent.guests.containers.state import DiskState


def describe_container(container: Container) -> ContainerDetails:
    """Return the container's stored settings, and compare them with those in effect."""
    seen, config = container.seen, container.config
    settings = lxc.parse_settings(config.values)
    return ContainerDetails(
        name=seen.name,
        node=local_node_name(),
        state=seen.state,
        ha=bool(container.resource),
        memory_bytes=settings.memory_bytes,
        cores=settings.cores,
        start_at_boot=settings.start_at_boot,
        template=seen.record.template,
        metadata=read_metadata(config),
        disks=tuple(map(_describe_disk, container.disks)),
        nics=tuple(map(_describe_nic, nics.parse_nics(config).values())),
        snapshots=seen.snapshots,
        pending=running.list_pending(running.read_running_config(seen), config),
    )


def _describe_disk(state: DiskState) -> DiskDetails:
    return DiskDetails(
        id=str(state.disk),
        path=state.disk.path,
        storage=str(state.disk.storage),
        location=state.volumes.disk(state.name),
        size_bytes=state.disk.size_bytes,
        shared=state.disk.is_shared,
    )


def _describe_nic(nic: ContainerNetwork) -> NicDetails:
    return NicDetails(
        id=f"net{nic.index}",
        name=nic.name,
        bridge=nic.bridge,
        mac=nic.mac,
        vlan=nic.vlan,
        rate=nic.rate,
        addresses=tuple(map(str, nic.addresses)),
        gateways=nic.gateways,
    )
