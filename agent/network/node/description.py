"""Finds a node's interfaces in its stored profiles, whoever wrote them. Pure.

What the model cannot express, such as a WireGuard profile, is left out and never changed.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, get_args

from agent.core.errors import SlipwayError
from agent.core.model import Model
from agent.network.node.keyfiles import (
    CLONED_MAC,
    CONTROLLER,
    FAMILIES,
    MTU,
    NAME,
    PARENT,
    TYPE,
    UUID,
    Keyfile,
    parse_keyfile,
    select_list,
)
from agent.network.node.model import Interface, make_tables
from agent.network.node.planning.hardware import NetworkInterface
from agent.network.node.planning.topology import ETHERNET_MTU
from agent.network.node.tables.links import BOND_OPTION_MODES, BondMode
from agent.node.ovs.model import OvsConfig

NIC = Interface(kind="nic")


class StoredNetwork(Model):
    """The text of each profile by its file's name, and the settings of Open vSwitch."""

    files: dict[str, str]
    ovs: OvsConfig


@dataclass
class Description:
    """The interfaces by name, the file of each that has one, and the NICs, even missing ones."""

    nics: dict[str, NetworkInterface]
    interfaces: dict[str, Interface] = field(default_factory=dict)
    files: dict[str, str] = field(default_factory=dict)


def describe_network(stored: StoredNetwork, nics: Mapping[str, NetworkInterface]) -> Description:
    """Describe what the node configures when it boots."""
    found, profiles = Description(dict(nics)), dict[str, Keyfile]()
    parsed = {file: parse_keyfile(text) for file, text in stored.files.items()}
    for file, profile in sorted(parsed.items(), key=lambda each: _rank(each[1])):
        if profile.get(("connection", "autoconnect")) != "false" and UUID in profile:
            name = _find_name(profile, found.nics)
            found.files[name], profiles[name] = file, profile
    names = {profile[UUID]: name for name, profile in profiles.items()}
    for profile in profiles.values():
        profile |= {x: names[profile[x]] for x in (CONTROLLER, PARENT) if profile.get(x) in names}
    switch = dict(_describe_switch(stored.ovs, found.nics))
    for name in sorted({*found.nics, *profiles, *switch}):
        with suppress(SlipwayError, ValueError, LookupError):
            values = _describe_link(name, profiles, found.nics) if name in profiles else {}
            values |= switch.get(name, {})
            # The planner raises an MTU that is not set when an interface above needs more.
            mtu = values.pop("mtu", 0)
            interface = NIC.change(**values, mtu=mtu != ETHERNET_MTU and mtu)
            make_tables(name, interface)
            found.interfaces[name] = interface
    _drop_foreign(found.interfaces, profiles)
    return found


def _rank(profile: Keyfile) -> list[int]:
    """Of two profiles for one interface, NetworkManager prefers that with the higher rank."""
    texts = (profile.get(("connection", key), "") for key in ("autoconnect-priority", "timestamp"))
    return [int(text) if text.removeprefix("-").isdecimal() else 0 for text in texts]


def _find_name(profile: Keyfile, nics: dict[str, NetworkInterface]) -> str:
    name = profile.get(NAME, "")
    if profile.get(TYPE) == "vlan":
        return name or f"{profile.get(PARENT)}.{profile.get(('vlan', 'id'))}"
    mac = profile.get(("ethernet", "mac-address"), "").lower()
    if profile.get(TYPE) != "ethernet" or not (name or mac):
        return name
    return _find_nic(name or profile.get(("connection", "id"), ""), "" if name else mac, nics)


def _find_nic(name: str, mac: str, nics: dict[str, NetworkInterface]) -> str:
    """Return a NIC's current name. A missing NIC is added, so that it can be replaced."""
    same = [each.name for each in nics.values() if each.mac == mac]
    name = same[0] if same and name not in same else name
    nics.setdefault(name, NetworkInterface(name=name, mac=mac or "00:00:00:00:00:00"))
    return name


def _describe_link(
    name: str, profiles: Mapping[str, Keyfile], nics: Mapping[str, NetworkInterface]
) -> dict[str, Any]:
    profile = profiles[name]
    ports = sorted(x for x, each in profiles.items() if each.get(CONTROLLER) == name)
    ports.sort(key=lambda x: x not in nics or nics[x].mac != profile.get(CLONED_MAC, "").lower())
    kind = profile[TYPE].replace("ethernet", "nic")
    values: dict[str, Any] = {"kind": kind, "ports": ports, "mtu": int(profile.get(MTU, 0))}
    if kind == "vlan":
        values |= {"parent": profile[PARENT], "vlan": int(profile["vlan", "id"])}
    elif kind == "bond":
        values |= _describe_bond({key[1]: x for key, x in profile.items() if key[0] == "bond"})
        values |= {} if values.get("primary") in ports else {"primary": ""}
    elif profile.get(("bridge", "vlan-filtering")) == "true":
        listed = profiles[ports[0]].get(("bridge-port", "vlans"), "") if ports else ""
        vlans = ",".join(x for x in listed.split(",") if " " not in x.strip())
        values |= {"vlan_aware": True, "vlans": "" if vlans in ("1-4094", "2-4094") else vlans}
    return values | ({} if CONTROLLER in profile else _describe_addresses(profile))


def _describe_bond(options: Mapping[str, str]) -> dict[str, Any]:
    mode = options.get("mode", "0")
    mode = get_args(BondMode)[int(mode)] if mode.isdecimal() else mode
    # Options in the kernel's numeric form stay in the profile, but are not shown.
    keys = (key for key, modes in BOND_OPTION_MODES.items() if mode in modes)
    named = {key: options[key] for key in keys if not options.get(key, "0").isdecimal()}
    return {"mode": mode, **named, **{x: int(options.get(x, 0)) for x in ("updelay", "downdelay")}}


def _describe_addresses(profile: Keyfile) -> dict[str, Any]:
    def split(key: str) -> list[str]:
        words = (x for family in FAMILIES for x in profile.get((family, key), "").split(";"))
        return list(dict.fromkeys(filter(None, words)))

    def collect(name: str) -> list[str]:
        return [x for family in FAMILIES for x in select_list(profile, family, name).values()]

    return {
        "addresses": collect("address"),
        "dhcp": any(profile.get((x, "method"), "auto") in ("auto", "dhcp") for x in FAMILIES),
        "gateways": split("gateway"),
        "routes": [_describe_route(*each.split(",", 2)) for each in collect("route")],
        "dns": split("dns"),
        "search": split("dns-search"),
    }


def _describe_route(to: str, via: str = "", metric: str = "") -> str:
    return (
        to + (f" via {via}" if via.strip("0.:") else "") + (f" metric {metric}" if metric else "")
    )


def _describe_switch(
    ovs: OvsConfig, nics: dict[str, NetworkInterface]
) -> Iterator[tuple[str, dict[str, Any]]]:
    names = {each: _find_nic(each, ovs.macs.get(each, ""), nics) for each in ovs.nics}
    for bridge in ovs.bridges:
        ports = [names.get(each, each) for each in bridge.ports]
        yield bridge.name, {"kind": "ovs-bridge", "ports": ports, "mtu": bridge.mtu}
    for bond in ovs.bonds:
        ports, primary = [names[each] for each in bond.interfaces], names.get(bond.primary or "")
        yield bond.name, bond.model_dump() | {"kind": "bond", "ports": ports, "primary": primary}
    for each in ovs.vlans:
        yield each.name, {
            "kind": "vlan",
            "parent": each.interface,
            "vlan": each.id,
            "mtu": each.mtu,
        }


def _drop_foreign(interfaces: dict[str, Interface], profiles: Mapping[str, Keyfile]) -> None:
    """Leave out what belongs to an interface that is left out."""

    def is_foreign(name: str) -> bool:
        each = interfaces[name]
        needs = (
            profiles.get(name, {}).get(CONTROLLER),
            *(() if each.kind == "bridge" else each.lower),
        )
        return any(x and x not in interfaces for x in needs)

    while name := next(filter(is_foreign, interfaces), ""):
        del interfaces[name]
    for name, each in interfaces.items():
        interfaces[name] = each.change(ports=[x for x in each.ports or () if x in interfaces])
