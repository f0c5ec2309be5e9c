"""Reads the guests of this node, and the owners of the cluster's guests."""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster.pacemaker.cib import Cib
from agent.guests.containers import look, lxc
from agent.guests.containers.model import CONFIGURATION, folder_of
from agent.guests.containers.plan import INCOMPLETE
from agent.guests.definitions import model as definitions
from agent.guests.model import Guest, Owned, State
from agent.node import hypervisor
from agent.node.hypervisor import Machine

# Maps LXC's state names to Slipway's.
CONTAINER_STATES: dict[str, State] = {
    "RUNNING": "running",
    "STOPPED": "stopped",
    "FROZEN": "paused",
}


def guests() -> tuple[Guest, ...]:
    """List the VMs and then the containers, each sorted by name.

    Raises Retry, CommandFailed, ContainerError.
    """
    machines = (of_machine(each) for each in hypervisor.machines())
    names = look.names()
    doing = look.doing() if names else {}
    containers = (_container(name, *doing.get(name, (INCOMPLETE, ()))) for name in names)
    return (*sorted(machines, key=lambda one: one.name), *containers)


def of_machine(machine: Machine) -> Guest:
    """Convert libvirt's description of a VM."""
    return Guest(
        kind="machine",
        name=machine.name,
        state=machine.state,
        cores=machine.cores,
        memory_bytes=machine.memory_kib << 10,
        start_at_boot=machine.autostart,
    )


def _container(name: str, lxc_state: str, addresses: tuple[str, ...]) -> Guest:
    path = folder_of(name) / CONFIGURATION
    values = lxc.values(path.read_text() if path.exists() else "")
    return of_container(name, CONTAINER_STATES.get(lxc_state, "other"), values, addresses)


def of_container(
    name: str, state: State, values: Mapping[str, tuple[str, ...]], addresses: tuple[str, ...]
) -> Guest:
    """Describe a container, given the values of its LXC configuration."""
    settings = lxc.settings(values)
    return Guest(
        kind="container",
        name=name,
        state=state,
        cores=settings.cores,
        memory_bytes=settings.memory_bytes,
        start_at_boot=settings.start_at_boot,
        addresses=addresses,
    )


def owners() -> tuple[Owned, ...]:
    """List every guest of the cluster with its owner, sorted by name.

    Raises CommandFailed if the cluster is not running.
    """
    claimed = definitions.claims(Cib().texts())
    found = [(*definitions.guest(key), claim.node) for key, claim in claimed.items()]
    return tuple(
        Owned(kind=definitions.SHOWN_KINDS[kind], name=name, node=node)
        for kind, name, node in sorted(found, key=lambda one: (one[1], one[0]))
    )
