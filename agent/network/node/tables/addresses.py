"""Value types of [network]: IP addresses, interface names and MAC addresses."""

from __future__ import annotations

import re
from collections.abc import Callable
from ipaddress import (
    IPv4Interface,
    IPv4Network,
    IPv6Interface,
    IPv6Network,
    ip_interface,
    ip_network,
)
from typing import Annotated

from pydantic import (
    AfterValidator,
    Field,
    PlainSerializer,
    PlainValidator,
    WithJsonSchema,
)

from agent.core.field_types import Address, check_domain, invalid_value_error, parse_address
from agent.core.table import OneOrMany

IpInterface = IPv4Interface | IPv6Interface
IpNetwork = IPv4Network | IPv6Network

# The maximum length of an interface name: the kernel's IFNAMSIZ (16) minus the terminating zero.
MAX_LINK_NAME_LENGTH = 15
# The kernel only rejects "/", ":" and white space. This pattern is stricter, because the names are
# used in file names, sysctl keys and other tools' configuration.
LINK_NAME_PATTERN = r"^[A-Za-z][A-Za-z0-9_.-]*$"
# These names have a special meaning in /proc/sys/net and /sys/class/net.
RESERVED_LINK_NAMES = ("all", "default", "lo", "bonding_masters")
MAC_PATTERN = r"^[0-9A-Fa-f]{2}(:[0-9A-Fa-f]{2}){5}$"


def parse_ip_interface(value: object) -> IpInterface:
    """Parse a host address in CIDR notation. Raises PydanticCustomError."""
    text, slash, prefix = value.partition("/") if isinstance(value, str) else ("", "", "")
    if not slash or not re.fullmatch(r"[0-9]{1,3}", prefix):
        raise invalid_value_error('an address with a prefix length, like "192.0.2.10/24"')
    address = parse_address(text)
    if address.is_loopback:
        raise invalid_value_error("an address that other hosts can reach")
    if not 1 <= int(prefix) <= address.max_prefixlen:
        raise invalid_value_error(f"a prefix length from 1 to {address.max_prefixlen}")
    interface = ip_interface(f"{address}/{int(prefix)}")
    network = interface.network
    if network.version == 4 and network.prefixlen < 31:
        if interface.ip in (network.network_address, network.broadcast_address):
            raise invalid_value_error(
                f"an address of a host in {network}, not its network or broadcast address"
            )
    return interface


def parse_subnet(value: object) -> IpNetwork:
    """Parse a network address that has no host bits set. Raises PydanticCustomError."""
    try:
        return ip_network(value if isinstance(value, str) else "")
    except ValueError as error:
        raise invalid_value_error('a network without host bits, like "10.0.0.0/8"') from error


def check_interface_name(name: str) -> str:
    """Return the interface name, or raise PydanticCustomError if it is reserved."""
    if name in RESERVED_LINK_NAMES:
        raise invalid_value_error(f"another name; {name} is reserved")
    return name


def check_fqdn(name: str) -> str:
    """Return the FQDN, or raise PydanticCustomError if it has no domain or a numeric host name."""
    labels = check_domain(name).split(".")
    if len(labels) < 2:
        raise invalid_value_error('an FQDN (host name and domain), like "node1.example.com"')
    if labels[0].isdigit():
        raise invalid_value_error("a host name that is not all digits")
    return name


def _parsed(parse: Callable[[object], object], format_: str) -> tuple[object, ...]:
    return (
        PlainValidator(parse),
        PlainSerializer(str),
        WithJsonSchema({"type": "string", "format": format_}),
    )


HostAddress = Annotated[Address, *_parsed(parse_address, "ip-address")]
HostInterface = Annotated[IpInterface, *_parsed(parse_ip_interface, "ip-address-with-prefix")]
HostAddresses = Annotated[tuple[HostAddress, ...], OneOrMany()]
HostInterfaces = Annotated[tuple[HostInterface, ...], OneOrMany()]
RouteDestination = Annotated[IpNetwork, *_parsed(parse_subnet, "ip-network")]
LinkName = Annotated[
    str,
    Field(pattern=LINK_NAME_PATTERN, max_length=MAX_LINK_NAME_LENGTH),
    AfterValidator(check_interface_name),
]
MacAddress = Annotated[str, Field(pattern=MAC_PATTERN), AfterValidator(str.lower)]
Domain = Annotated[str, AfterValidator(check_domain)]
Domains = Annotated[tuple[Domain, ...], OneOrMany()]
FqdnString = Annotated[str, AfterValidator(check_fqdn)]
Mtu = Annotated[int, Field(ge=576, le=65535, strict=True)]
VlanId = Annotated[int, Field(ge=1, le=4094, strict=True)]
