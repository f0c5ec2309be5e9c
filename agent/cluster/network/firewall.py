"""The firewall for the cluster's ports.

Guests share the nodes' networks, so only members may reach these ports. Joining nodes may reach the
enrolment port. The rules are in Slipway's own nftables table, which is replaced atomically; other
tables are not touched.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, collapse_addresses, ip_network
from pathlib import Path

from agent.cluster.network.links import Addresses, Interface, Network
from agent.cluster.previous_release.channels import list_open_ports
from agent.core import ports
from agent.core.files import write_if_changed
from agent.core.template import render
from agent.node.guest_interfaces import NAT_INTERFACES

PATH = Path("/etc/slipway/cluster.nft")
UNIT = "slipway-firewall.service"
TCP = ports.RESERVED["tcp", "cluster"]


def find_join_networks(
    own: Iterable[str],
    addresses: Addresses,
    members: Iterable[str],
    routes: Mapping[str, Sequence[Network]] | None = None,
    has_valid_token: Callable[[], bool] = lambda: False,
) -> tuple[IPv4Network | IPv6Network, ...]:
    """Return the networks from which nodes may join.

    A /32 or /128 address does not identify its neighbours. Its network is then the narrowest route
    that covers it. Without such a route, nodes may join from anywhere, but only while the cluster
    has a valid join token.

    Args:
        own: This node's addresses on the cluster's links.
        addresses: All addresses of this node, with their prefixes.
        members: The addresses of all members, some of which may be behind a router.
        routes: This node's routes by interface.
    """
    ours = set(own)
    direct = [
        _join_network(address, (routes or {}).get(name, ()), has_valid_token)
        for name, link in addresses.items()
        for address in link
        if str(address.ip) in ours
    ]
    everyone = [*direct, *(ip_network(member) for member in members)]
    v4 = collapse_addresses(x for x in everyone if isinstance(x, IPv4Network))
    v6 = collapse_addresses(x for x in everyone if isinstance(x, IPv6Network))
    return (*v4, *v6)


def _join_network(
    address: Interface, routes: Sequence[Network], has_valid_token: Callable[[], bool]
) -> Network:
    if address.network.num_addresses > 1:
        return address.network
    if covering := [x for x in routes if address.ip in x and x.num_addresses > 1]:
        return max(covering, key=lambda x: x.prefixlen)
    return address.network.supernet(new_prefix=0) if has_valid_token() else address.network


@dataclass(frozen=True)
class ClusterLink:
    """This node's address on a link, and those of the other members."""

    own: str
    others: tuple[str, ...]

    @property
    def family(self) -> str:
        """The address family in nft's syntax."""
        return "ip6" if ":" in self.own else "ip"


def build_links(members: Mapping[str, Sequence[str]], own: str) -> tuple[ClusterLink, ...]:
    """Return this member's links. `members` holds each node's addresses in link order."""
    others = [addresses for name, addresses in members.items() if name != own]
    return tuple(
        ClusterLink(address, tuple(sorted(each[number] for each in others if number < len(each))))
        for number, address in enumerate(members[own])
    )


def render_rules(
    allowed: Sequence[IPv4Network | IPv6Network],
    links: Sequence[ClusterLink] = (),
    dedicated: Sequence[str] = (),
    further: Sequence[str] = (),
) -> str:
    """Render the nft rules. Nodes may join from `allowed`; without `links`, all are members.

    `dedicated` holds the members' addresses on the networks for migration and replication, and
    `further` their other addresses, at which only guests behind NAT are refused.
    """
    addresses = [each for link in links for each in (link.own, *link.others)]
    members = [ip_network(each) for each in dict.fromkeys((*addresses, *dedicated))] or allowed
    return render(
        "agent/etc/slipway/cluster.nft",
        corosync=ports.COROSYNC,
        tcp=[port for port in (*TCP, *list_open_ports()) if port != ports.ENROLMENT],
        enrolment=ports.ENROLMENT,
        ntp=ports.NTP,
        ssh=ports.SSH,
        members=_by_family(members),
        networks=_by_family(allowed),
        links=links,
        management=ports.RESERVED["tcp", "management"],
        everywhere=_by_family(
            [*map(ip_network, dict.fromkeys((*addresses, *dedicated, *further)))]
        ),
        nat_interfaces=NAT_INTERFACES,
    )


def _by_family(found: Iterable[IPv4Network | IPv6Network]) -> dict[str, list[str]]:
    known = {4: "ipv4", 6: "ipv6"}
    return {
        name: [
            str(each).removesuffix("/32").removesuffix("/128")
            for each in found
            if each.version == version
        ]
        for version, name in known.items()
    }


def write_rules(
    allowed: Sequence[IPv4Network | IPv6Network],
    path: Path = PATH,
    links: Sequence[ClusterLink] = (),
    dedicated: Sequence[str] = (),
    further: Sequence[str] = (),
) -> bool:
    """Write the rules, and return whether they changed. Raises OSError."""
    return write_if_changed(path, render_rules(allowed, links, dedicated, further), mode=0o644)
