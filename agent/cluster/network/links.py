"""Resolve the `links` of [cluster] to this node's address on each cluster link.

An entry of `links`, called `place` here, is an address, a network or an interface name.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from ipaddress import (
    IPv4Interface,
    IPv4Network,
    IPv6Interface,
    IPv6Network,
    ip_interface,
    ip_network,
)

from agent.core.errors import OperatorRequiredError, TransientError
from agent.core.process import run
from agent.node.address import ROUTABLE_SCOPES

Interface = IPv4Interface | IPv6Interface
Network = IPv4Network | IPv6Network
# The node's addresses, by the name of the interface.
Addresses = Mapping[str, Sequence[Interface]]


def parse_network(place: str) -> IPv4Network | IPv6Network | None:
    """Parse an entry as a network; an address is a network of one. An interface gives None."""
    try:
        return ip_network(place)
    except ValueError:
        return None


def find_matching_local_addresses(place: str, addresses: Addresses) -> tuple[str, ...]:
    """Return this node's addresses that match an entry, IPv4 first, without prefixes."""
    network = parse_network(place)
    if network is None:
        found = list(addresses.get(place, ()))
    else:
        found = [x for link in addresses.values() for x in link if x.ip in network]
    return tuple(str(x.ip) for x in sorted(found, key=lambda x: x.version))


def resolve_link_addresses(
    places: Sequence[str], addresses: Addresses, ipv4_links: Collection[str] = ()
) -> tuple[str, ...]:
    """Return this node's address on each link, in order.

    On the interfaces in `ipv4_links` an IPv6 address is not accepted, because it may merely have
    arrived first. Raises TransientError if an address is missing, and OperatorRequiredError if an
    entry matches several addresses or two entries match the same one.
    """
    chosen = []
    for place in places:
        found = find_matching_local_addresses(place, addresses)
        if not found:
            raise TransientError(
                f"the node has no address on the cluster's link {place}",
                hint="check the cable and the settings in Cockpit, nmtui or nmcli",
            )
        if place in ipv4_links and ":" in found[0]:
            raise TransientError(
                f"the node has no IPv4 address on the cluster's link {place} yet",
                hint="check the DHCP server, or remove ipv4_links from /etc/slipway/node.toml",
            )
        if parse_network(place) and len(found) > 1:
            raise OperatorRequiredError(
                f"the node has several addresses in {place}: {', '.join(found)}",
                hint="name one of them in links of [cluster] in /etc/slipway/node.toml",
            )
        chosen.append(found[0])
    if len(set(chosen)) != len(chosen):
        raise OperatorRequiredError(
            f"two links of the cluster are the same: {', '.join(chosen)}",
            hint="correct links of [cluster] in /etc/slipway/node.toml",
        )
    return tuple(chosen)


def read_local_addresses() -> Addresses:
    """Return this node's externally reachable addresses by interface. Raises CommandFailed.

    The virtual IP comes last, as a secondary IPv4 address or a deprecated IPv6 address.
    """
    links = json.loads(run(["ip", "-j", "address", "show"]).stdout)
    return {
        link["ifname"]: tuple(
            ip_interface(f"{entry['local']}/{entry['prefixlen']}")
            for entry in sorted(link.get("addr_info", []), key=lambda x: "deprecated" in x)
            if entry["scope"] in ROUTABLE_SCOPES and not entry.get("tentative")
        )
        for link in links
    }


def read_local_routes() -> Mapping[str, Sequence[Network]]:
    """The destinations of the main routing table by interface, without default routes.

    Raises CommandFailed.
    """
    routes: dict[str, list[Network]] = {}
    for version in ("-4", "-6"):
        for route in json.loads(run(["ip", "-j", version, "route", "show"]).stdout or "[]"):
            if route["dst"] != "default" and "dev" in route:
                routes.setdefault(route["dev"], []).append(ip_network(route["dst"]))
    return routes
