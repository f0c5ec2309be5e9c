"""Plan an interface's addresses, gateways, DNS servers and routes for IPv4 and IPv6."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from pydantic_core import PydanticCustomError

from agent.core.field_types import Address, parse_address
from agent.network.node.planning.hardware import DhcpLease, is_link_local
from agent.network.node.planning.model import IpConfig, IpMethod, NetworkPlanError
from agent.network.node.planning.profiles import IpConfigPair
from agent.network.node.tables.addresses import IpInterface, parse_ip_interface
from agent.network.node.tables.links import LinkTable, Route
from agent.network.node.tables.network import NetworkDhcp, NetworkFromAnswer, NetworkTable

IP_VERSIONS = (4, 6)


@dataclass(frozen=True)
class LinkAddressing:
    """The IP settings of one interface.

    Attributes:
        interfaces: The static addresses with their prefix lengths.
        automatic: IP versions without a static address use DHCP and router advertisements.
        default_route: Accept a default route from DHCP and router advertisements.
        link_local: Keep the IPv6 link-local address.
    """

    interfaces: tuple[IpInterface, ...]
    automatic: bool
    routes: tuple[Route, ...] = ()
    gateways: tuple[Address, ...] = ()
    dns: tuple[Address, ...] = ()
    search: tuple[str, ...] = ()
    default_route: bool = True
    link_local: bool = True


class NoLeaseError(NetworkPlanError):
    """The network is to be configured from DHCP, but no DHCP server responded."""

    def __init__(self, interfaces: str, lacp: str | None = None) -> None:
        """`lacp` is an additional hint for the NICs of an LACP bond."""
        super().__init__(
            f"no DHCP server answered on {interfaces}",
            hint=(
                f'{lacp}; or use source = "dhcp" or "from-answer"'
                if lacp
                else 'check cable and DHCP server, or use source = "from-answer"'
            ),
        )


class NoVlanLeaseError(NetworkPlanError):
    """The network is to be set up from DHCP in a VLAN in which the installer has no lease."""

    def __init__(self, name: str, parameter: str = "vlan=", lacp: str | None = None) -> None:
        """`parameter` creates the VLAN at boot. `lacp` is as for NoLeaseError."""
        advice = 'use source = "dhcp", so that the node requests its own lease, or "from-answer"'
        super().__init__(
            f'source = "from-dhcp" cannot be used with the VLAN of {name}: the installer has '
            f"leases in untagged networks only, unless it is booted with {parameter}",
            hint=f"{advice}; {lacp}" if lacp else advice,
        )


def plan_management_addresses(
    network: NetworkTable, leases: Sequence[DhcpLease], search: tuple[str, ...]
) -> LinkAddressing:
    """Return the IP settings of the management interface. `leases` are those of its NICs.

    Raises:
        NetworkPlanError: A lease is invalid, or an address cannot be used for a node.
    """
    if isinstance(network, (NetworkFromAnswer, NetworkDhcp)):
        found = LinkAddressing(
            interfaces=network.cidr,
            automatic=isinstance(network, NetworkDhcp),
            routes=network.routes,
            gateways=network.gateway,
            dns=network.dns,
            search=search,
        )
    else:
        found = _addresses_from_leases(network, leases, search)
    check_usable(found)
    return found


def check_usable(found: LinkAddressing) -> None:
    """Raise NetworkPlanError if an address cannot be a node's."""
    for interface in found.interfaces:
        if is_link_local(str(interface)):
            raise NetworkPlanError(
                f"{interface} cannot be a node's address: it is link-local and not routable"
            )
        if interface.ip in found.gateways:
            raise NetworkPlanError(f"the gateway {interface.ip} is the node's own address")


def _addresses_from_leases(
    network: NetworkTable, leases: Sequence[DhcpLease], search: tuple[str, ...]
) -> LinkAddressing:
    with _readable_lease():
        # Several leases of one NIC may name the same server.
        return LinkAddressing(
            interfaces=parse_lease_addresses(leases),
            automatic=False,
            routes=network.routes,
            gateways=_first_of_each_version(parse_address(x.gateway) for x in leases if x.gateway),
            dns=tuple(dict.fromkeys(parse_address(text) for x in leases for text in x.dns)),
            search=search,
        )


def parse_lease_ntp_servers(leases: Sequence[DhcpLease]) -> tuple[str, ...]:
    """Return the leases' distinct NTP servers. Raises NetworkPlanError for an invalid address."""
    with _readable_lease():
        found = (str(parse_address(text)) for lease in leases for text in lease.ntp_servers)
        return tuple(dict.fromkeys(found))


def collect_address_warnings(addresses: LinkAddressing) -> Iterator[str]:
    """Yield warnings about gateways and DNS servers that are unusual but may be intended.

    Some hosting providers require a gateway outside the node's subnet. Linux reaches it through an
    on-link route.
    """
    for gateway in addresses.gateways:
        networks = [x.network for x in addresses.interfaces if x.version == gateway.version]
        if not networks:
            yield f"the gateway {gateway} is not used: {_missing_version_reason(gateway)}"
        elif not gateway.is_link_local and not any(gateway in network for network in networks):
            yield (
                f"the gateway {gateway} is outside the node's network "
                f"{', '.join(map(str, networks))}: it is treated as on-link"
            )
    versions = {interface.version for interface in addresses.interfaces}
    for server in addresses.dns:
        if server.version not in versions and not addresses.automatic:
            yield f"the name server {server} is not used: {_missing_version_reason(server)}"


def _missing_version_reason(address: Address) -> str:
    return f"the node has no IPv{address.version} address"


def plan_link_addresses(link: LinkTable) -> LinkAddressing:
    """Return the IP settings of a non-management interface, which has no default route."""
    return LinkAddressing(
        interfaces=link.cidr,
        automatic=link.dhcp,
        routes=link.routes,
        default_route=False,
        link_local=bool(link.cidr),
    )


def build_ip_configs(addresses: LinkAddressing) -> IpConfigPair:
    """Return the IPv4 and IPv6 configuration. Raises NetworkPlanError for an unusable route."""
    ipv4, ipv6 = (_ip_config(addresses, version) for version in IP_VERSIONS)
    return ipv4, ipv6


def parse_lease_addresses(leases: Sequence[DhcpLease]) -> tuple[IpInterface, ...]:
    """The addresses of leases, each once. Raises NetworkPlanError."""
    with _readable_lease():
        return tuple(dict.fromkeys(parse_ip_interface(lease.address) for lease in leases))


@contextmanager
def _readable_lease() -> Iterator[None]:
    try:
        yield
    except PydanticCustomError as error:
        raise NetworkPlanError(f"the DHCP lease cannot be used: it needs {error}") from error


def _ip_config(addresses: LinkAddressing, version: int) -> IpConfig:
    interfaces = [x for x in addresses.interfaces if x.version == version]
    routes = [route for route in addresses.routes if route.to.version == version]
    method = _method(addresses, version)
    if method in ("disabled", "link-local"):
        if routes:
            raise NetworkPlanError(f"the route to {routes[0].to} needs an IPv{version} address")
        return IpConfig(method=method)
    return IpConfig(
        method=method,
        addresses=tuple(map(str, interfaces)),
        # NetworkManager rejects a gateway without a static address.
        gateway=next(
            (str(x) for x in addresses.gateways if interfaces and x.version == version), ""
        ),
        dns=tuple(str(x) for x in addresses.dns if x.version == version),
        search=addresses.search,
        routes=tuple(map(format_keyfile_route, routes)),
        never_default=method == "auto" and not addresses.default_route,
    )


def _method(addresses: LinkAddressing, version: int) -> IpMethod:
    if any(interface.version == version for interface in addresses.interfaces):
        return "manual"
    if addresses.automatic:
        return "auto"
    return "link-local" if version == 6 and addresses.link_local else "disabled"


def format_keyfile_route(route: Route) -> str:
    """Format a route for a keyfile as destination, gateway and metric, omitting empty ends."""
    parts = [str(route.to)]
    if route.via or route.metric is not None:
        parts.append(str(route.via or ("0.0.0.0" if route.to.version == 4 else "::")))
    if route.metric is not None:
        parts.append(str(route.metric))
    return ",".join(parts)


def _first_of_each_version(addresses: Iterable[Address]) -> tuple[Address, ...]:
    first: dict[int, Address] = {}
    for address in addresses:
        first.setdefault(address.version, address)
    return tuple(first.values())


def select_first_addresses(addresses: tuple[str, ...]) -> tuple[str, ...]:
    """Return the first IPv4 and IPv6 address, without prefix length, for /etc/hosts."""
    first: dict[bool, str] = {}
    for address in addresses:
        first.setdefault(":" in address, address.partition("/")[0])
    return tuple(first.values())
