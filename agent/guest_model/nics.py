"""Reads and changes a VM's NICs. Pure, except that new MAC addresses are random.

A NIC is named net0, net1 and so on. A change stores each name as the device's alias, so that the
other NICs keep their names when one is removed.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from itertools import count
from typing import Annotated, ClassVar, Literal
from xml.etree.ElementTree import Element, SubElement

from pydantic import AfterValidator, Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel, Model
from agent.core.request_fields import OPEN, Option
from agent.guest_model.document import (
    ensure_child,
    get_attribute,
    remove_children,
    serialize,
)
from agent.guest_model.port_policy import (
    Guard,
    GuardChange,
    NicTags,
    PortPolicy,
    TrunksChange,
    check_shared_macs,
    read_policies,
    with_policies,
)
from agent.guest_model.vlan_tags import split_tag
from agent.guest_model.vm import Vm

# libvirt's rates are in kB/s.
KILOBYTES_PER_MEGABIT = 125
NicName = Annotated[str, Field(pattern=r"^net(0|[1-9][0-9]?)$")]
# Containers' NICs have these options too.
MAC_OPTION = Option("MAC address", "ADDRESS")
VLAN_OPTION = Option("VLAN tag; 0 for none", "ID")
RATE_OPTION = Option("limit in Mbit/s for each direction; 0 for none", "MBITS")
MTU_OPTION = Option("MTU; 0 for that of the bridge", "BYTES")


def _check_mac(mac: str) -> str:
    if not re.fullmatch(r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}", mac := mac.lower()):
        raise ValueError("use a unicast MAC address, such as 52:54:00:12:34:56")
    return mac


def generate_mac() -> str:
    """Return a random MAC address with QEMU's prefix."""
    return f"52:54:00:{secrets.token_bytes(3).hex(':')}"


class Nic(LenientModel):
    """A NIC. `bridge` may also name a libvirt network. For the numbers, 0 means none."""

    name: str
    mac: str
    bridge: str
    model: str
    vlan: int
    rate: float
    mtu: int
    connected: bool
    queues: int = 0
    trunks: str = ""
    guard: Guard = "on"

    @property
    def policy(self) -> PortPolicy:
        """Its exceptions from the baseline."""
        return PortPolicy(trunks=self.trunks, guard=self.guard)


class NicChange(Model):
    """New values for the fields of Nic; None leaves one unchanged. `rate` is in Mbit/s."""

    OPTION_GROUP: ClassVar[str] = "NIC"

    mac: Annotated[Annotated[str, AfterValidator(_check_mac)] | None, OPEN, MAC_OPTION] = None
    bridge: Annotated[
        Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,14}$")] | None,
        OPEN,
        Option("bridge to connect to; a new NIC gets vmbr0", "BRIDGE"),
    ] = None
    model: Annotated[
        Literal["virtio", "e1000e", "e1000", "rtl8139", "vmxnet3"] | None,
        OPEN,
        Option("model of the NIC", "MODEL"),
    ] = None
    vlan: Annotated[Annotated[int, Field(ge=0, le=4094)] | None, OPEN, VLAN_OPTION] = None
    # libvirt accepts at most 4 GB/s.
    rate: Annotated[Annotated[float, Field(ge=0, le=32000)] | None, OPEN, RATE_OPTION] = None
    mtu: Annotated[Annotated[int, Field(ge=0, le=65520)] | None, OPEN, MTU_OPTION] = None
    connected: Annotated[bool | None, OPEN, Option("whether its link is up")] = None
    queues: Annotated[
        Annotated[int, Field(ge=0, le=64)] | None,
        OPEN,
        Option("queues of a virtio NIC; 0 for one", "NUMBER"),
    ] = None
    trunks: TrunksChange = None
    guard: GuardChange = None


def list_interfaces(root: Element) -> dict[str, Element]:
    """Return the <interface> elements by name."""
    found = root.findall("devices/interface")
    aliases = [re.fullmatch(r"ua-(net\d+)", get_attribute(x, "alias", "name")) for x in found]
    taken = {alias[1] for alias in aliases if alias}
    free = (name for number in count() if (name := f"net{number}") not in taken)
    return {alias[1] if alias else next(free): x for alias, x in zip(aliases, found, strict=True)}


def list_nics(vm: Vm) -> tuple[Nic, ...]:
    """Return the VM's NICs."""
    policies = read_policies(vm, _list_tags(vm))
    nics = (_describe(*each) for each in list_interfaces(vm.root).items())
    return tuple(nic.model_copy(update=dict(policies[nic.mac])) for nic in nics)


def with_nic_policies(vm: Vm, policies: Mapping[str, PortPolicy]) -> Vm:
    """Give the NICs these policies, by MAC address."""
    return with_policies(vm, _list_tags(vm), policies)


def _list_tags(vm: Vm) -> list[NicTags]:
    found = ((_describe(*each), each[1]) for each in list_interfaces(vm.root).items())
    return [NicTags(nic.mac, bool(nic.vlan), _is_trunk(element)) for nic, element in found]


def _is_trunk(interface: Element) -> bool:
    """A running VM has the VLANs of a libvirt network in a further element."""
    return any(x.get("trunk") == "yes" or len(x) > 1 for x in interface.iter("vlan"))


def list_host_interfaces(running: Vm) -> dict[str, str]:
    """Return the node's interface of each NIC of a running VM, or "" if it has none."""
    interfaces = list_interfaces(running.root)
    return {name: get_attribute(each, "target", "dev") for name, each in interfaces.items()}


@dataclass(frozen=True)
class BridgePort:
    """The node's end of a running guest's NIC. `vlan` is its untagged VLAN, or 0."""

    interface: str
    bridge: str
    vlan: int = 0
    tagged: tuple[int, ...] = ()
    is_isolated: bool = False


def list_bridge_ports(running: Vm) -> list[BridgePort]:
    """Return the ports that a running VM has on Linux bridges."""
    ports = []
    for nic in list_interfaces(running.root).values():
        bridge, tags = get_attribute(nic, "source", "bridge"), nic.findall("vlan/tag")
        native = [x for x in tags if not _is_trunk(nic) or x.get("nativeMode") == "untagged"]
        if bridge and nic.find("virtualport") is None:
            ports.append(
                BridgePort(
                    get_attribute(nic, "target", "dev"),
                    bridge,
                    vlan=int(native[0].get("id", "0")) if native else 0,
                    tagged=tuple(int(x.get("id", "0")) for x in tags if x not in native),
                    is_isolated=get_attribute(nic, "port", "isolated") == "yes",
                )
            )
    return ports


def find_nic(vm: Vm, name: str) -> Nic:
    """Return a NIC by name. Raises SlipwayError."""
    nics = {nic.name: nic for nic in list_nics(vm)}
    if name not in nics:
        raise SlipwayError(
            f"the VM {vm.name} has no NIC {name}",
            hint=f"Its NICs are: {', '.join(nics) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    return nics[name]


def choose_nic_name(vm: Vm) -> str:
    """Return the first name that no NIC of the VM has."""
    taken = list_interfaces(vm.root)
    return next(name for number in count() if (name := f"net{number}") not in taken)


def with_nic(vm: Vm, name: str, change: NicChange | None) -> Vm:
    """Change or add the NIC of this name; None removes it."""
    root = vm.copy_root()
    devices, interfaces = ensure_child(root, "devices"), list_interfaces(root)
    if change is not None:
        if name not in interfaces:
            interfaces[name] = SubElement(devices, "interface")
        _apply(interfaces[name], change)
        _apply_limits(interfaces[name], change)
    elif name in interfaces:
        devices.remove(interfaces.pop(name))
    for each, interface in interfaces.items():
        if interface.find("alias") is None:
            SubElement(interface, "alias", name=f"ua-{each}")
    policies = {nic.name: nic.policy for nic in list_nics(vm)}
    changed = Vm(serialize(root))
    if change is not None:
        _, vlan = split_tag(change.bridge or "", change.vlan or 0)
        before = policies.get(name, PortPolicy())
        policies[name] = before.with_change(change.trunks, change.guard, vlan)
    by_mac = [(x.mac, policies[x.name]) for x in list_nics(changed) if x.name in policies]
    check_shared_macs(by_mac)
    return with_nic_policies(changed, dict(by_mac))


def with_ovs_ports(vm: Vm, ovs_bridges: Collection[str]) -> Vm:
    """Mark the NICs on these bridges as Open vSwitch ports, which libvirt does not detect."""
    root = vm.copy_root()
    unmarked = [
        interface
        for interface in root.findall("devices/interface[@type='bridge']")
        if get_attribute(interface, "source", "bridge") in ovs_bridges
        and interface.find("virtualport") is None
    ]
    for interface in unmarked:
        SubElement(interface, "virtualport", type="openvswitch")
    return Vm(serialize(root)) if unmarked else vm


def is_on_bridge(vm: Vm, name: str, bridge: str) -> bool:
    """Return whether the VM has this NIC, and its definition names this bridge."""
    interface = list_interfaces(vm.root).get(name)
    return interface is not None and get_attribute(interface, "source", "bridge") == bridge


def read_tag(interface: Element) -> int:
    """Return the first VLAN tag of a NIC's element, or 0."""
    return int(get_attribute(interface, "vlan/tag", "id", "0"))


def _describe(name: str, interface: Element) -> Nic:
    sources = (get_attribute(interface, "source", key) for key in ("network", "bridge", "dev"))
    bridge, vlan = split_tag(next(filter(None, sources), ""), read_tag(interface))
    return Nic(
        name=name,
        mac=get_attribute(interface, "mac", "address").lower(),
        bridge=bridge,
        model=get_attribute(interface, "model", "type"),
        vlan=vlan,
        rate=int(get_attribute(interface, "bandwidth/inbound", "average", "0"))
        / KILOBYTES_PER_MEGABIT,
        mtu=int(get_attribute(interface, "mtu", "size", "0")),
        connected=get_attribute(interface, "link", "state") != "down",
        queues=int(get_attribute(interface, "driver", "queues", "0")),
    )


def _apply(interface: Element, change: NicChange) -> None:
    if change.mac:
        ensure_child(interface, "mac").set("address", change.mac)
    if change.bridge:
        interface.set("type", "bridge")
        ensure_child(interface, "source").attrib = {"bridge": change.bridge}
        remove_children(interface, ".", "virtualport")
    if change.model:
        ensure_child(interface, "model").set("type", change.model)
    if change.connected is not None:
        ensure_child(interface, "link").set("state", "up" if change.connected else "down")
    if change.queues:
        ensure_child(interface, "driver").set("queues", str(change.queues))
    for driver in interface.findall("driver") if change.queues == 0 else ():
        driver.attrib.pop("queues", None)


def _apply_limits(interface: Element, change: NicChange) -> None:
    if change.vlan is not None:
        remove_children(interface, ".", "vlan")
        if change.vlan:
            ensure_child(interface, "vlan/tag").set("id", str(change.vlan))
    if change.rate is not None:
        remove_children(interface, ".", "bandwidth")
        average = str(max(round(change.rate * KILOBYTES_PER_MEGABIT), 1))
        for direction in ("inbound", "outbound") if change.rate else ():
            ensure_child(interface, f"bandwidth/{direction}").set("average", average)
    if change.mtu is not None:
        remove_children(interface, ".", "mtu")
        if change.mtu:
            SubElement(interface, "mtu", size=str(change.mtu))
