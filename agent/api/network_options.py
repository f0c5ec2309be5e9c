"""Translates between Proxmox VE's options of a network interface and its settings. Pure."""

from __future__ import annotations

from ipaddress import ip_interface
from typing import Any, Literal

from pydantic import Field

from agent.api.errors import invalid
from agent.api.inventory import rows
from agent.api.notices import report_no_effect
from agent.api.parameters import Flag, Parameters, Words
from agent.api.spellings.operations import Text
from agent.api.spellings.texts import check_deletable
from agent.monitoring.inventory.model import NetworkInterface
from agent.network.node.model import Interface, Interfaces, Kind
from agent.network.node.planning.topology import ETHERNET_MTU

KINDS: dict[str, Kind] = {
    "bridge": "bridge",
    "bond": "bond",
    "vlan": "vlan",
    "eth": "nic",
    "OVSBridge": "ovs-bridge",
    "OVSBond": "bond",
    "OVSIntPort": "vlan",
    "OVSPort": "nic",
}
# Each option's setting, the value that removes it, and the types that have it.
OPTIONS: dict[str, tuple[str, object, tuple[str, ...]]] = {
    "bridge_ports": ("ports", (), ("bridge",)),
    "bridge_vlan_aware": ("vlan_aware", False, ("bridge",)),
    "bridge_vids": ("vlans", "", ("bridge",)),
    "slaves": ("ports", (), ("bond",)),
    "bond_mode": ("mode", "active-backup", ("bond", "OVSBond")),
    "bond-primary": ("primary", "", ("bond", "OVSBond")),
    "bond_xmit_hash_policy": ("xmit_hash_policy", "", ("bond",)),
    "vlan-id": ("vlan", None, ("vlan",)),
    "vlan-raw-device": ("parent", None, ("vlan",)),
    "ovs_ports": ("ports", (), ("OVSBridge",)),
    "ovs_bonds": ("ports", (), ("OVSBond",)),
    "ovs_bridge": ("parent", None, ("OVSIntPort",)),
    "ovs_tag": ("vlan", None, ("OVSIntPort",)),
    "mtu": ("mtu", 0, tuple(KINDS)),
}
ADDRESS_OPTIONS = [x + y for x in ("cidr", "address", "netmask", "gateway") for y in ("", "6")]
OVS_LACP = "lacp-balance-tcp"


class InterfaceOptions(Parameters):
    """The options of an interface."""

    type: Literal["bridge", "bond", "vlan", "eth", "OVSBridge", "OVSBond", "OVSIntPort", "OVSPort"]
    autostart: Flag = Field(True, description="Every interface starts at boot, so it must be 1.")
    comments: Text | None = None
    delete: Words = ()
    cidr: Text | None = None
    address: Text | None = None
    netmask: Text | None = None
    gateway: Text | None = None
    cidr6: Text | None = None
    address6: Text | None = None
    netmask6: int | None = None
    gateway6: Text | None = None
    mtu: int | None = None
    bridge_ports: Words | None = None
    bridge_vlan_aware: Flag | None = None
    bridge_vids: Text | None = None
    slaves: Words | None = None
    bond_mode: Text | None = None
    bond_primary: Text | None = Field(None, alias="bond-primary")
    bond_xmit_hash_policy: Text | None = None
    vlan_id: int | None = Field(None, alias="vlan-id")
    vlan_raw_device: Text | None = Field(None, alias="vlan-raw-device")
    ovs_ports: Words | None = None
    ovs_bonds: Words | None = None
    ovs_bridge: Text | None = None
    ovs_tag: int | None = None


def translate_options(options: InterfaceOptions, old: Interface) -> dict[str, Any]:
    """Return the settings that change. Raises ApiError."""
    check_deletable(options.delete, *OPTIONS, *ADDRESS_OPTIONS, "comments")
    if not options.autostart:
        raise invalid("autostart", "every interface starts at boot")
    given = dict.fromkeys(options.delete, "") | options.model_dump(by_alias=True, exclude_none=True)
    values: dict[str, Any] = {}
    for option, (field, empty, types) in OPTIONS.items():
        if option in given and options.type in types:
            values[field] = {OVS_LACP: "802.3ad", ("none",): ()}.get(
                given[option], given[option]
            ) or empty
        elif given.get(option) and option != "ovs_bridge":
            raise invalid(option, f"the type {options.type} has no such option")
    addresses, gateways = old.addresses or (), old.gateways or ()
    for suffix in ("", "6"):
        if given.get(f"cidr{suffix}") or not given.get(f"address{suffix}"):
            for key in filter(given.get, (f"address{suffix}", f"netmask{suffix}")):
                reason = f"give either cidr{suffix}, or address{suffix} with netmask{suffix}"
                report_no_effect(f"{key}={given[key]}", reason)
        if given.keys() & {f"cidr{suffix}", f"address{suffix}"}:
            addresses = values["addresses"] = _replace(addresses, _read_cidr(given, suffix), suffix)
        if (key := f"gateway{suffix}") in given:
            gateways = values["gateways"] = _replace(gateways, given[key], suffix)
    return values


def _read_cidr(given: dict[str, Any], suffix: str) -> str:
    cidr, address, mask = (given.get(x + suffix, "") for x in ("cidr", "address", "netmask"))
    try:
        return str(cidr or (address and ip_interface(f"{address}/{mask}")))
    except ValueError:
        raise invalid(f"address{suffix}", f"give an IP address, and netmask{suffix}") from None


def _replace(addresses: tuple[str, ...], new: str, suffix: str) -> tuple[str, ...]:
    """Proxmox VE knows only the first address of each family."""
    first = next((n for n, x in enumerate(addresses) if (":" in x) == bool(suffix)), len(addresses))
    return tuple(filter(None, (*addresses[:first], new, *addresses[first + 1 :])))


def format_settings(
    name: str, interfaces: Interfaces, state: rows.Row, is_changed: bool
) -> rows.Row:
    """Add an interface's settings to its state. Pending addresses replace the current ones."""
    each = interfaces[name]
    switches = {key: x for key, x in interfaces.items() if x.kind == "ovs-bridge"}
    switch = next((key for key, x in switches.items() if name in x.lower or key == each.parent), "")
    types = [key for key, kind in KINDS.items() if kind == each.kind]
    kind = types[-1] if switch and each.kind != "nic" else types[0]
    if is_changed or not state:
        lists = {"addresses": each.addresses or (), "gateways": each.gateways or ()}
        pending = NetworkInterface(
            name=name, kind="", up="active" in state, mtu=ETHERNET_MTU, **lists
        )
        state = rows.format_interface(pending)
    row = state | {"type": kind, "autostart": 1} | ({"ovs_bridge": switch} if switch else {})
    for option, (field, empty, owners) in OPTIONS.items():
        if kind in owners and ((value := getattr(each, field)) or empty == ()):
            text = " ".join(value or ()) if field == "ports" else str(value)
            row[option] = 1 if value is True else OVS_LACP if switch and text == "802.3ad" else text
    return row
