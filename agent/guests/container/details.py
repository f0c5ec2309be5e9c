"""Describes a container for `slipway container show`."""

from __future__ import annotations

from agent.cluster.names import local_node_name
from agent.configuration import read_section
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import nics, query, running
from agent.guest_model.lxc.grants import list_grants
from agent.guest_model.lxc.model import ContainerNetwork
from agent.guest_model.lxc.state import DiskState
from agent.guest_model.metadata import read_metadata
from agent.guest_model.spellings import has_network_files, read_spellings
from agent.guest_model.vlan_tags import split_tag
from agent.guests.container.definition import Container
from agent.guests.container.dns import read_dns
from agent.guests.container.interfaces import list_interfaces
from agent.guests.container.model import ContainerDetails, DiskDetails, NicDetails, RunningSettings
from agent.guests.container.pending import list_changes
from agent.network.firewall.section import SECTION as FIREWALL
from agent.node import config as node_config


def describe_container(container: Container) -> ContainerDetails:
    """Return the container's stored settings, and compare them with those in effect."""
    seen, config = container.seen, container.config
    current = running.read_running_config(seen)
    now, later = _describe_settings(current), _describe_settings(config)
    firewall = read_section(FIREWALL, container.cluster)
    return ContainerDetails(
        **dict(later),
        name=seen.name,
        node=local_node_name(),
        state=seen.state,
        revision=container.revision,
        filtered=seen.name in firewall.filtered_guests,
        unfiltered_nics=firewall.list_unfiltered_nics(seen.name),
        ha=bool(container.resource),
        start_at_boot=lxc.parse_settings(config.values).start_at_boot,
        template=seen.record.template,
        metadata=read_metadata(config),
        disks=tuple(map(_describe_disk, container.disks)),
        spellings=read_spellings(config),
        dns=read_dns(config),
        network_files=has_network_files(config),
        snapshots=seen.snapshots,
        pending=running.list_pending(current, config),
        changes=tuple(list_changes(now, later)),
        current=now,
        interfaces=list_interfaces(seen.name) if seen.is_active else (),
    )


def _describe_settings(config: ContainerConfig) -> RunningSettings:
    settings = lxc.parse_settings(config.values)
    return RunningSettings(
        memory_bytes=settings.memory_bytes,
        swap_bytes=settings.swap_bytes,
        cores=settings.cores,
        cpu_weight=settings.cpu_weight,
        nesting=settings.nesting,
        nics=tuple(map(_describe_nic, nics.parse_nics(config).values())),
        binds=tuple(str(each) for each in list_grants(config) if each.kind == "bind"),
        devices=tuple(str(each) for each in list_grants(config) if each.kind == "device"),
    )


def _describe_disk(state: DiskState) -> DiskDetails:
    return DiskDetails(
        id=str(state.disk),
        path=state.disk.path,
        storage=str(state.disk.storage),
        storage_name=query.find_storage_name(node_config.load(), state.disk.storage),
        volume=state.name,
        location=state.volume.location,
        size_bytes=state.disk.size_bytes,
        shared=state.disk.is_shared,
        can_link=state.volume.can_link,
        backup=state.disk.backup,
    )


def _describe_nic(nic: ContainerNetwork) -> NicDetails:
    bridge, vlan = split_tag(nic.bridge, nic.vlan)
    return NicDetails(
        id=f"net{nic.index}",
        name=nic.name,
        bridge=bridge,
        mac=nic.mac,
        vlan=vlan,
        rate=nic.rate,
        addresses=tuple(map(str, nic.addresses)),
        gateways=nic.gateways,
        mtu=nic.mtu,
        trunks=nic.policy.trunks,
        guard=nic.policy.guard,
    )
