"""Reads the guests of this node, and the owners of the cluster's guests."""

from __future__ import annotations

from collections.abc import Mapping

from agent.guest_model.lxc import config
from agent.guests.model import Guest, GuestOwner, GuestPowerState
from agent.node import hypervisor
from agent.node.hypervisor import VmStatus
from agent.ownership import ha_containers
from agent.ownership import keys as definitions

# Maps LXC's state names to Slipway's.
CONTAINER_STATES: dict[str, GuestPowerState] = {
    "RUNNING": "running",
    "STOPPED": "stopped",
    "FROZEN": "paused",
}


def list_guests() -> tuple[Guest, ...]:
    """List the VMs and then the containers, each sorted by name.

    Raises TransientError, CommandFailed, ContainerError.
    """
    vms = (describe_vm(each) for each in hypervisor.list_vms())
    containers = (_container(*row) for row in ha_containers.list_containers_with_state())
    return (*sorted(vms, key=lambda one: one.name), *containers)


def describe_vm(machine: VmStatus) -> Guest:
    """Convert libvirt's description of a VM."""
    return Guest(
        kind="machine",
        name=machine.name,
        state=machine.state,
        cores=machine.cores,
        memory_bytes=machine.memory_kib << 10,
        start_at_boot=machine.autostart,
    )


def _container(name: str, text: str, lxc_state: str, addresses: tuple[str, ...]) -> Guest:
    values = config.parse_config_values(text)
    return describe_container(name, CONTAINER_STATES.get(lxc_state, "other"), values, addresses)


def describe_container(
    name: str,
    state: GuestPowerState,
    values: Mapping[str, tuple[str, ...]],
    addresses: tuple[str, ...],
) -> Guest:
    """Describe a container, given the values of its LXC configuration."""
    settings = config.parse_settings(values)
    return Guest(
        kind="container",
        name=name,
        state=state,
        cores=settings.cores,
        memory_bytes=settings.memory_bytes,
        start_at_boot=settings.start_at_boot,
        addresses=addresses,
    )


def list_guest_owners(texts: Mapping[str, str]) -> tuple[GuestOwner, ...]:
    """List every guest of the cluster with its owner, sorted by name. Pure."""
    claimed = definitions.parse_claims(texts)
    found = [(*definitions.parse_guest_key(key), claim.node) for key, claim in claimed.items()]
    return tuple(
        GuestOwner(kind=definitions.JSON_GUEST_KINDS[kind], name=name, node=node)
        for kind, name, node in sorted(found, key=lambda one: (one[1], one[0]))
    )
