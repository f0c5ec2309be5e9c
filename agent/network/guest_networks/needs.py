"""Compares the networks that a guest needs with those that a node has. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Literal

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import get_attribute
from agent.guest_model.lxc.nics import parse_nics
from agent.guest_model.nics import list_interfaces, read_tag
from agent.guest_model.vm import Vm
from agent.ownership.keys import format_guest_key, parse_guest_key


@dataclass(frozen=True, order=True)
class NetworkNeed:
    """The bridge or libvirt network to which a NIC is connected, and the NIC's VLAN or 0.

    Attributes:
        kind: The kind of bridge that a VM's definition demands. LXC detects the kind itself.
    """

    name: str
    vlan: int = 0
    is_libvirt: bool = False
    kind: Literal["", "Linux", "Open vSwitch"] = ""


class NodeNetworks(LenientModel):
    """The bridges of a node, two of their subsets, and libvirt's active networks."""

    bridges: frozenset[str] = frozenset()
    vlan_aware: frozenset[str] = frozenset()
    open_vswitch: frozenset[str] = frozenset()
    libvirt: frozenset[str] = frozenset()


def list_network_needs(key: str, *definitions: str) -> tuple[NetworkNeed, ...]:
    """Return what the NICs in a guest's definitions are connected to. Raises SlipwayError."""
    read = _list_vm_needs if parse_guest_key(key)[0] == "vm" else _list_container_needs
    return tuple(sorted({need for text in definitions if text for need in read(text)}))


def _list_vm_needs(xml: str) -> Iterator[NetworkNeed]:
    for interface in list_interfaces(Vm(xml).root).values():
        # A running VM names both its libvirt network and that network's bridge.
        if network := get_attribute(interface, "source", "network"):
            yield NetworkNeed(network, is_libvirt=True)
        elif bridge := get_attribute(interface, "source", "bridge"):
            vlan = read_tag(interface)
            is_ovs = get_attribute(interface, "virtualport", "type") == "openvswitch"
            yield NetworkNeed(bridge, vlan, kind="Open vSwitch" if is_ovs else "Linux")


def _list_container_needs(text: str) -> Iterator[NetworkNeed]:
    nics = parse_nics(ContainerConfig(text)).values()
    return (NetworkNeed(nic.bridge, nic.vlan) for nic in nics if nic.bridge)


def check_network_needs(
    key: str, needs: Iterable[NetworkNeed], node: str, networks: NodeNetworks | None
) -> None:
    """Raise SlipwayError if a node lacks a network of a guest. None means that it is unknown."""
    if networks is None:
        return
    missing = [text for need in needs if (text := _describe_missing(need, networks))]
    if missing:
        raise SlipwayError(
            f"{node} lacks {' and '.join(dict.fromkeys(missing))}, "
            f"which {format_guest_key(key)} uses",
            hint=f"Add the network to {node}, or connect the guest to another one. "
            "See: slipway network list",
            code=ErrorCode.NOT_FOUND,
        )


def _describe_missing(need: NetworkNeed, networks: NodeNetworks) -> str:
    if need.is_libvirt:
        return "" if need.name in networks.libvirt else f"the libvirt network {need.name}"
    if need.name not in networks.bridges:
        return f"the network {need.name}"
    if need.kind and (need.kind == "Open vSwitch") != (need.name in networks.open_vswitch):
        return f"the {need.kind} bridge {need.name} (its {need.name} is of the other kind)"
    if need.vlan and need.name not in networks.vlan_aware:
        return f"a VLAN-aware bridge {need.name}"
    return ""
