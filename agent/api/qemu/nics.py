"""The keys net0, net1 and so on. A NIC's spelling is its text as the client has sent it."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any

from agent.api.errors import ApiError
from agent.api.firewall.nics import correct_flag
from agent.api.guest_config import format_trunks, parse_integer, parse_trunks
from agent.api.parameters import parse_flag
from agent.api.properties import format_properties, parse_properties
from agent.api.qemu.keys import choose
from agent.core.sizes import DECIMAL
from agent.guest_model.nics import KILOBYTES_PER_MEGABIT, Nic
from agent.guests.vm.configuration import VmConfiguration
from agent.guests.vm.model import NicSettings

MODELS = {name: name for name in ("virtio", "e1000", "e1000e", "rtl8139", "vmxnet3")}
OPTIONS = ("bridge", "firewall", "link_down", "mtu", "queues", "rate", "tag", "trunks")


def _split(key: str, text: str) -> tuple[str, str, dict[str, str]]:
    """Return the model, the MAC address and the other options."""
    values = parse_properties(key, text, implied="model", allowed=(*MODELS, *OPTIONS, "macaddr"))
    model, mac = values.pop("model", ""), values.pop("macaddr", "")
    for name in MODELS.keys() & values.keys():
        if model:
            raise ValueError("name only one model")
        model, mac = name, values.pop(name) or mac
    return choose(model, MODELS), mac, values


def _parse_options(values: dict[str, str]) -> dict[str, Any]:
    if not values.get("bridge"):
        raise ValueError("name a bridge, as in virtio,bridge=vmbr0")
    if not re.fullmatch(DECIMAL, rate := values.get("rate", "0")):
        raise ValueError("the rate is a number of megabytes per second")
    mtu = parse_integer(values.get("mtu", "0"))
    queues = parse_integer(values.get("queues", "0"))
    return {
        "bridge": values["bridge"],
        "vlan": parse_integer(values.get("tag", "0")),
        "trunks": parse_trunks(values.get("trunks", "")),
        "rate": round(float(rate) * 1000) / KILOBYTES_PER_MEGABIT,
        # This value asks for the MTU of the bridge.
        "mtu": 0 if mtu == 1 else mtu,
        "queues": 0 if queues == 1 else queues,
        "connected": not parse_flag(values.get("link_down", "0")),
    }


def _list_values(nic: Nic) -> dict[str, Any]:
    return dict(nic) | {"trunks": parse_trunks(format_trunks(nic.trunks))}


def parse_nic(key: str, text: str, before: Nic | None) -> NicSettings:
    """Return what a text changes. A NIC keeps its MAC address. Raises ValueError or ApiError."""
    model, mac, values = _split(key, text)
    wanted = {"model": model, **_parse_options(values), **({"mac": mac.lower()} if mac else {})}
    now = _list_values(before) if before else {"connected": True, "trunks": ""}
    return NicSettings(**{name: x for name, x in wanted.items() if now.get(name, 0) != x})


def format_nic(nic: Nic, vm: VmConfiguration) -> str:
    """Return a NIC's text, as the client has written it while that describes the NIC."""
    mac = nic.mac.upper()
    options: dict[str, Any] = {
        "bridge": nic.bridge or None,
        "firewall": vm.filtered or None,
        "link_down": not nic.connected or None,
        "mtu": nic.mtu or None,
        "queues": nic.queues or None,
        "rate": f"{nic.rate / 8:g}" if nic.rate else None,
        "tag": nic.vlan or None,
        "trunks": format_trunks(nic.trunks) or None,
    }
    with suppress(ApiError, ValueError):
        _, spelled_mac, values = _split(nic.name, vm.spellings.get(nic.name, ""))
        mac = spelled_mac if spelled_mac.lower() == nic.mac else mac
        if _parse_options(values).items() <= _list_values(nic).items():
            options = values
    text = format_properties({nic.model or "rtl8139": mac, **options})
    return correct_flag(nic.name, text, is_filtered=vm.filtered, unfiltered=vm.unfiltered_nics)
