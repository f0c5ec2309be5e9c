"""Reads this node's network interfaces."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

from agent.core.process import run
from agent.monitoring.inventory.model import NetworkInterface
from agent.node.ovs import query as ovs

# The loopback interface, Open vSwitch's datapath, and the ports of guests.
_HIDDEN = re.compile(r"lo|ovs-system|(vnet|macvtap|tap)[0-9].*|veth.*")


def read_interfaces() -> tuple[NetworkInterface, ...]:
    """Read the interfaces, by name. Raises SlipwayError."""

    def query(*words: str) -> Any:
        return json.loads(run(["ip", "-json", *words], timeout=30).stdout or "[]")

    routes = [x for family in ("-4", "-6") for x in query(family, "route", "show", "default")]
    found = parse_interfaces(query("-details", "address", "show"), routes)
    bridges = ovs.list_bridges() if any(x.kind == "openvswitch" for x in found) else ()
    return tuple(
        x.model_copy(update={"kind": "ovs-bridge"}) if x.name in bridges else x for x in found
    )


def parse_interfaces(
    links: Sequence[Mapping[str, Any]], routes: Sequence[Mapping[str, Any]]
) -> tuple[NetworkInterface, ...]:
    """Combine the JSON output of `ip address` and `ip route`. Pure."""
    shown = {link["ifname"]: link for link in links if not _HIDDEN.fullmatch(link["ifname"])}
    interfaces = []
    for name, link in sorted(shown.items()):
        info = link.get("linkinfo", {})
        kind, details = info.get("info_kind", ""), info.get("info_data", {})
        addresses = {
            f"{each['local']}/{each['prefixlen']}": each.get("dynamic")
            for each in link.get("addr_info", ())
            if each.get("scope") == "global"
        }
        interface = NetworkInterface(
            name=name,
            kind=kind,
            up="UP" in link["flags"],
            mtu=link["mtu"],
            addresses=tuple(addresses),
            dynamic=tuple(address for address, is_dynamic in addresses.items() if is_dynamic),
            gateways=tuple(x["gateway"] for x in routes if x.get("dev") == name and "gateway" in x),
            ports=tuple(sorted(port for port, x in shown.items() if x.get("master") == name)),
            vlan_filtering=bool(details.get("vlan_filtering")),
            parent=link.get("link", "") if kind == "vlan" else "",
            vlan=details.get("id", 0) if kind == "vlan" else 0,
        )
        interfaces.append(interface)
    return tuple(interfaces)
