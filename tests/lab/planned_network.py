"""Compares a node's addresses, routes and MTUs with the profiles that its plan wrote."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from configparser import ConfigParser
from ipaddress import ip_interface, ip_network

PROFILES = "/etc/NetworkManager/system-connections"
FAMILIES = {"ipv4": ("-4", "0.0.0.0/0"), "ipv6": ("-6", "::/0")}


def find_unplanned(output: Callable[..., str]) -> list[str]:
    """What the node has and no profile shows. output: runs a command there and returns its text."""
    profiles = []
    for name in output("ls", PROFILES).split():
        profiles.append(ConfigParser(interpolation=None))
        profiles[-1].read_string(output("cat", f"{PROFILES}/{name}"))
    links = json.loads(output("ip", "-json", "address", "show"))
    routes = [
        (family, route)
        for family, (option, _) in FAMILIES.items()
        for route in json.loads(output("ip", "-json", option, "route", "show") or "[]")
    ]
    found = []
    for link in links:
        if link["ifname"] != "lo":
            own = [entry for entry in routes if entry[1].get("dev") == link["ifname"]]
            found += _compare_link(link, own, _profile_of(link, profiles))
    return found + [f"route to {x['dst']}" for _, x in routes if x.get("dev", "lo") == "lo"]


def _profile_of(link, profiles):
    for profile in profiles:
        if profile.get("connection", "interface-name", fallback="") == link["ifname"]:
            return profile
    mac = link.get("permaddr", link.get("address"))
    by_mac = (x for x in profiles if x.get("ethernet", "mac-address", fallback="") == mac)
    return next(by_mac, ConfigParser())


def _compare_link(link, routes, profile) -> Iterator[str]:
    name = link["ifname"]
    if link["mtu"] != profile.getint("ethernet", "mtu", fallback=1500):
        yield f"{name}: MTU {link['mtu']}"
    for entry in link["addr_info"]:
        address = ip_interface(f"{entry['local']}/{entry['prefixlen']}")
        family = f"ipv{address.version}"
        planned = map(ip_interface, _values(profile, family, "address"))
        leased = entry.get("dynamic") and _is_automatic(profile, family)
        if not (leased or address in planned or family == "ipv6" and address.is_link_local):
            yield f"{name}: address {address}"
    for family, route in routes:
        if not _is_planned_route(family, route, profile):
            yield f"{name}: route to {route['dst']}"


def _is_planned_route(family, route, profile) -> bool:
    default = FAMILIES[family][1]
    target = ip_network(default if route["dst"] == "default" else route["dst"])
    if _is_automatic(profile, family) or target == ip_network("fe80::/64"):
        return True
    planned = [(ip_interface(x).network, None) for x in _values(profile, family, "address")]
    for gateway in _values(profile, family, "gateway"):
        # NetworkManager adds a host route to a gateway outside the node's network.
        planned += [(ip_network(default), gateway), (ip_network(gateway), None)]
    for text in _values(profile, family, "route"):
        to, via, *_ = *text.split(","), None
        planned.append((ip_network(to), None if via in ("0.0.0.0", "::") else via))
    return (target, route.get("gateway")) in planned


def _is_automatic(profile, family) -> bool:
    return profile.get(family, "method", fallback="") == "auto"


def _values(profile, family, key) -> list[str]:
    """The values of a key and of its numbered forms, such as address1 and address2."""
    items = profile.items(family) if profile.has_section(family) else ()
    return [value for name, value in items if name.rstrip("0123456789") == key]
