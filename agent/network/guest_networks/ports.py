"""Connects running guests to their bridges again.

NetworkManager releases all ports that it does not manage whenever it activates a bridge.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterator
from contextlib import suppress

from agent.core.command_plan import Command, command, run_plan
from agent.core.errors import CommandFailed, ContainerError, SlipwayError, ToolMissing
from agent.core.process import run
from agent.core.progress import report_note
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc.nics import parse_nics
from agent.guest_model.lxc.query import is_vlan_aware
from agent.guest_model.lxc.running import read_running_config
from agent.guest_model.nics import BridgePort, list_bridge_ports
from agent.guest_model.vm import Vm
from agent.network.guest_networks.links import read_links
from agent.node import hypervisor
from agent.ownership.ha_containers import read_owned_container
from agent.ownership.query import read_container_config

TIMEOUT_SECONDS = 30


def reattach_ports() -> None:
    """Attach each guest's port that has no bridge. Raises SlipwayError if one stays detached."""
    links = read_links()
    loose = {name: x.kind for name, x in links.items() if not (x.master or x.addresses)}
    ports = [
        *(_list_vm_ports() if "tun" in loose.values() else ()),
        *(_list_container_ports(loose) if "veth" in loose.values() else ()),
    ]
    problems = []
    for guest, port in (each for each in ports if each[1].interface in loose):
        if port.vlan and port.bridge in links and not is_vlan_aware(port.bridge):
            problems.append(f"{guest} is disconnected, because {port.bridge} is not VLAN-aware")
            continue
        try:
            run_plan(plan_attachment(port))
            report_note(f"connected {guest} to {port.bridge} again")
        except CommandFailed as error:
            # The guest may have stopped, or libvirt may have been about to attach the port.
            if (link := read_links().get(port.interface)) and not link.master:
                problems.append(f"{guest} is disconnected from {port.bridge}: {error.output}")
    if problems:
        raise SlipwayError("; ".join(problems), hint="See: slipway network list")


def plan_attachment(port: BridgePort) -> list[Command]:
    """Plan to attach a port. It stays down meanwhile, so that it reaches no other VLAN. Pure."""
    link, vlan = ("ip", "link", "set", "dev", port.interface), ("dev", port.interface, "vid")
    steps = [
        command(*link, "down", undo=(*link, "up")),
        command(*link, "master", port.bridge, undo=(*link, "nomaster")),
    ]
    if port.vlan or port.tagged:
        steps.append(command("bridge", "vlan", "del", *vlan, "1"))
    if port.vlan:
        steps.append(command("bridge", "vlan", "add", *vlan, str(port.vlan), "pvid", "untagged"))
    steps += [command("bridge", "vlan", "add", *vlan, str(each)) for each in port.tagged]
    if port.is_isolated:
        steps.append(command("bridge", "link", "set", "dev", port.interface, "isolated", "on"))
    return [*steps, command(*link, "up")]


def _list_vm_ports() -> Iterator[tuple[str, BridgePort]]:
    # A query would start libvirt, which must not happen early in the boot.
    for name in hypervisor.list_active_vms() if any(hypervisor.RUNNING_VMS.glob("*.xml")) else ():
        if xml := hypervisor.read_definition(name):
            yield from ((name, port) for port in list_bridge_ports(Vm(xml)))


def _list_container_ports(loose: Container[str]) -> Iterator[tuple[str, BridgePort]]:
    for name in list_active_containers():
        interfaces = list_container_interfaces(name)
        if any(each in loose for each in interfaces):
            yield from ((name, x) for x in _pair(interfaces, read_config_in_effect(name)))


def list_active_containers() -> list[str]:
    """Return the containers that run here, also if LXC is not installed."""
    with suppress(ToolMissing):
        return run(["lxc-ls", "--active", "-1"], timeout=TIMEOUT_SECONDS).stdout.split()
    return []


def list_container_interfaces(name: str) -> list[str]:
    """Return the node's ends of a running container's NICs, in their order."""
    shown = run(["lxc-info", "--name", name], check=False, timeout=TIMEOUT_SECONDS).stdout
    return re.findall(r"(?m)^Link: +(\S+)$", shown)


def read_config_in_effect(name: str) -> ContainerConfig:
    """A pending change of a NIC must not move the running one to another bridge or VLAN."""
    try:
        return read_running_config(read_owned_container(name))
    except ContainerError:
        # Slipway did not create this container, so it has no pending changes.
        return read_container_config(name)


def _pair(interfaces: list[str], config: ContainerConfig) -> Iterator[BridgePort]:
    """LXC lists the interfaces in the order of the NICs."""
    nics = list(parse_nics(config).values())
    for interface, nic in zip(interfaces, nics) if len(nics) == len(interfaces) else ():
        tagged = config.values.get(f"lxc.net.{nic.index}.veth.vlan.tagged.id", ())
        if nic.bridge:
            yield BridgePort(interface, nic.bridge, nic.vlan, tuple(map(int, tagged)))
