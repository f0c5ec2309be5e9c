"""Finds the ports of running guests, with their policies."""

from __future__ import annotations

import socket
from collections.abc import Iterator

from agent.guest_model.document import parse, serialize
from agent.guest_model.lxc.nics import parse_nics
from agent.guest_model.nics import list_host_interfaces, list_nics
from agent.guest_model.port_policy import PortPolicy
from agent.guest_model.vm import Vm
from agent.network.baseline.nftables import Port
from agent.network.baseline.site import PLAIN_NAME
from agent.network.firewall.query import list_links, read_link
from agent.network.guest_networks.plan import OVS_MASTER
from agent.network.guest_networks.ports import list_container_interfaces, read_config_in_effect
from agent.node import hypervisor
from agent.ownership.query import read_container_config


def list_vm_ports(running: Vm) -> Iterator[Port]:
    """Yield the ports in a VM's running definition."""
    interfaces = list_host_interfaces(running)
    for nic in list_nics(running):
        yield from _describe(interfaces[nic.name], nic.vlan, nic.policy)


def list_running_vm_ports(name: str) -> Iterator[Port]:
    """Yield a VM's ports. Its status file has them even while libvirt is down or waits."""
    try:
        status = parse((hypervisor.RUNNING_VMS / f"{name}.xml").read_text(), "domstatus")
    except FileNotFoundError:
        return
    for domain in status.findall("domain"):
        yield from list_vm_ports(Vm(serialize(domain)))


def list_starting_container_ports(name: str, pid: int) -> Iterator[Port]:
    """Yield the ports of a container whose programs have not run yet."""
    nics = parse_nics(read_container_config(name)).values()
    for link in list_links("nsenter", f"--net=/proc/{pid}/ns/net"):
        own = [x for x in nics if x.mac == link.get("address")]
        own += [x for x in nics if x.name == link["ifname"]]
        if own and link.get("linkinfo", {}).get("info_kind") == "veth":
            interface = socket.if_indextoname(link["link_index"])
            yield from _describe(interface, own[0].vlan, own[0].policy)


def list_running_container_ports(name: str) -> Iterator[Port]:
    """Yield a container's ports. A hook must not call this, because LXC waits."""
    interfaces = list_container_interfaces(name)
    nics = parse_nics(read_config_in_effect(name)).values() if interfaces else ()
    for interface, nic in zip(interfaces, nics):
        yield from _describe(interface, nic.vlan, nic.policy)


def _describe(interface: str, vlan: int, policy: PortPolicy) -> Iterator[Port]:
    if PLAIN_NAME.fullmatch(interface) and (link := read_link(interface)):
        is_on_ovs = link.get("master") == OVS_MASTER
        yield Port(
            index=link["ifindex"], name=interface, is_on_ovs=is_on_ovs, vlan=vlan, policy=policy
        )
