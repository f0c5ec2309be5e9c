"""Translates between a container's NICs and the keys netN."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from agent.api.errors import ApiError, invalid
from agent.api.guest_config import blaming, format_trunks, parse_integer, parse_trunks
from agent.api.properties import format_properties, parse_flag_property, parse_properties
from agent.guest_model.lxc.model import parse_addresses, parse_gateways
from agent.guests.container.model import NicDetails, NicSettings
from agent.guests.networking import DEFAULT_BRIDGE

ADDRESS_KEYS = ("ip", "gw", "ip6", "gw6")
# The keys that each have a field of NicSettings.
FIELDS = {"name": "interface", "hwaddr": "mac", "tag": "vlan"} | {
    key: key for key in ("bridge", "rate", "mtu", "trunks")
}
OFF_KEYS = ("link_down", "host-managed")
KEYS = (*FIELDS, *ADDRESS_KEYS, *OFF_KEYS, "type", "firewall")
BITS_PER_BYTE = 8


def parse_nic(key: str, text: str) -> NicSettings:
    """Return all settings of the NIC `key`, except a MAC address that is not given.

    Raises ApiError.
    """
    values = _parse_values(key, text)
    if values.get("type", "veth") != "veth":
        raise invalid(key, "Slipway supports only type=veth")
    for name in OFF_KEYS:
        if parse_flag_property(key, values, name, False):
            raise invalid(key, f"Slipway supports only {name}=0")
    with blaming(key):
        return NicSettings(
            interface=values.get("name", key.replace("net", "eth")),
            bridge=values.get("bridge", DEFAULT_BRIDGE),
            mac=values["hwaddr"].lower() if "hwaddr" in values else None,
            vlan=parse_integer(values.get("tag", "0")),
            rate=_parse_rate(values.get("rate", "0")),
            mtu=parse_integer(values.get("mtu", "0")),
            trunks=parse_trunks(values.get("trunks", "")) or None,
            **_parse_addresses(values),
        )


def _parse_values(key: str, text: str) -> dict[str, str]:
    return {name: x for name, x in parse_properties(key, text, allowed=KEYS).items() if x}


def _parse_rate(megabytes: str) -> int:
    """Return Mbit/s. Raises ValueError."""
    with suppress(ValueError, OverflowError):
        rate = float(megabytes) * BITS_PER_BYTE
        return max(round(rate), 1) if rate > 0 else round(rate)
    raise ValueError("rate must be a number of megabytes per second")


def _parse_addresses(values: Mapping[str, str]) -> dict[str, Any]:
    """A NIC uses DHCP unless it has a static address. The kernel does SLAAC in any case."""
    four, six = values.get("ip", ""), values.get("ip6", "")
    static = {
        version: text
        for version, text in ((4, four), (6, six))
        if text not in ("", "dhcp", "manual") and (version, text) != (6, "auto")
    }
    if static and "dhcp" in (four, six):
        raise ValueError("a NIC cannot combine dhcp with a static address")
    if four == "manual" and not static:
        raise ValueError("ip=manual is not supported; use dhcp or a static address")
    addresses = parse_addresses(tuple(static.values()))
    if [each.version for each in addresses] != list(static):
        raise ValueError("ip takes an IPv4 address, and ip6 an IPv6 address")
    gateways = parse_gateways([values[x] for x in ("gw", "gw6") if x in values], addresses)
    return {"addresses": tuple(map(str, addresses)) or ("dhcp",), "gateways": gateways}


def list_changes(nic: NicDetails, wanted: NicSettings) -> dict[str, Any]:
    """Return the fields of NicSettings in which a NIC differs from what is wanted."""
    actual = _to_settings(nic).model_dump()
    changes = {
        x: new for x, new in wanted.model_dump(exclude_none=True).items() if new != actual[x]
    }
    if wanted.trunks is None and format_trunks(nic.trunks):
        changes["trunks"] = ""
    if changes.keys() & {"addresses", "gateways"}:
        changes |= {"addresses": wanted.addresses, "gateways": wanted.gateways}
    return changes


def _to_settings(nic: NicDetails) -> NicSettings:
    """An administrator may have written values that a request could not have."""
    return NicSettings.model_construct(
        interface=nic.name,
        addresses=nic.addresses or ("dhcp",),
        **nic.model_dump(include={"bridge", "mac", "vlan", "rate", "mtu", "gateways", "trunks"}),
    )


def format_nic(nic: NicDetails, spelled: str | None) -> str:
    """Describe a NIC. Each of the client's properties is kept while it is true."""
    actual: dict[str, object] = {
        "name": nic.name,
        "bridge": nic.bridge or None,
        "hwaddr": nic.mac.upper() or None,
        "ip": None if nic.addresses else "dhcp",
        **{"ip6" if ":" in text else "ip": text for text in nic.addresses},
        **{"gw6" if ":" in text else "gw": text for text in nic.gateways},
        "mtu": nic.mtu or None,
        "rate": f"{nic.rate / BITS_PER_BYTE:.10g}" if nic.rate else None,
        "tag": nic.vlan or None,
        "trunks": format_trunks(nic.trunks) or None,
        "type": "veth",
    }
    with suppress(ApiError):
        if spelled:
            changes = list_changes(nic, parse_nic(nic.id, spelled))
            stale = {key for key, field in FIELDS.items() if field in changes}
            if "addresses" in changes:
                stale |= {*ADDRESS_KEYS}
            else:
                actual |= dict.fromkeys(ADDRESS_KEYS)
            actual |= {x: y for x, y in _parse_values(nic.id, spelled).items() if x not in stale}
    return format_properties(actual)
