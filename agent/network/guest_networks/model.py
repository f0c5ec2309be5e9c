"""The definitions of guest networks, as the cluster's configuration holds them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from ipaddress import IPv4Address, IPv4Interface
from itertools import combinations
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, field_validator, model_validator

from agent.core import ports
from agent.core.field_types import NodeName, Port
from agent.core.merge_rules import accompanies, alternative_for
from agent.core.model import Model

MAX_NETWORKS = 256
MAX_ENTRIES = 256
MIN_PREFIX, MAX_PREFIX = 16, 29
# The node, libvirt and LXC give these names to their own interfaces.
RESERVED_PREFIXES = ("vmbr", "virbr", "lxcbr", "vnet", "veth")

Protocol = Literal["tcp", "udp"]


def _check_name(name: str) -> str:
    if not re.fullmatch(r"[a-z][a-z0-9-]{0,14}", name):
        raise ValueError("a network's name is a lowercase letter and up to 14 of a-z, 0-9 and -")
    if name in ("lo", "all", "default") or name.startswith(RESERVED_PREFIXES):
        raise ValueError(f"the name {name} is reserved for the node's own interfaces")
    return name


def _check_mac(mac: str) -> str:
    if not re.fullmatch(r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}", mac := mac.lower()):
        raise ValueError("use a unicast MAC address, such as 52:54:00:12:34:56")
    return mac


def _check_gateway(gateway: IPv4Interface) -> IPv4Interface:
    subnet = gateway.network
    if not MIN_PREFIX <= subnet.prefixlen <= MAX_PREFIX or gateway.ip in (subnet[0], subnet[-1]):
        raise ValueError(
            f"use the gateway's address with a prefix from /{MIN_PREFIX} to /{MAX_PREFIX}, "
            "such as 10.10.0.1/24"
        )
    is_special = subnet.is_loopback or subnet.is_link_local or subnet.is_multicast
    if is_special or subnet.is_reserved or subnet[0].packed[0] == 0:
        raise ValueError(f"guests cannot use the addresses of {subnet}")
    return gateway


NetworkName = Annotated[str, AfterValidator(_check_name)]
MacAddress = Annotated[str, AfterValidator(_check_mac)]


class PortForward(Model):
    """A port of the nodes that leads to `to`, a guest's ADDRESS:PORT."""

    protocol: Protocol = "tcp"
    port: Port
    to: str

    @field_validator("to")
    @classmethod
    def _check_target(cls, to: str) -> str:
        match = re.fullmatch(r"([0-9.]+):([1-9][0-9]{0,4})", to)
        if not match or int(match[2]) > 65535:
            raise ValueError("use the guest's address and port, such as 10.10.0.10:80")
        return f"{IPv4Address(match[1])}:{match[2]}"

    @model_validator(mode="after")
    def _check_port(self) -> Self:
        # A forward hides the node's own service. Stored ones may have storage ports, so the section
        # refuses only new ones of those.
        if self.purpose not in ("", "Ceph", "DRBD"):
            raise ValueError(f"the nodes need port {self.source} for their own services")
        return self

    @property
    def purpose(self) -> str:
        """What the nodes reserve the port for, or ""."""
        return ports.find_purpose(self.protocol, self.port)

    @property
    def source(self) -> str:
        """The port of the nodes, such as 8080/tcp."""
        return f"{self.port}/{self.protocol}"

    @property
    def address(self) -> IPv4Address:
        """The guest's address."""
        return IPv4Address(self.to.partition(":")[0])


class GuestNetwork(Model):
    """Either the VLAN `vlan` on the nodes' bridge `bridge`, or a NAT network.

    Attributes:
        nat: The gateway's address and the subnet's prefix.
        dhcp: Whether the gateway leases addresses.
        reservations: The addresses that DHCP always gives to these MAC addresses.
        nodes: The nodes that have the network; all nodes if empty.
    """

    vlan: Annotated[int, Field(ge=2, le=4094)] | None = Field(
        None, json_schema_extra=alternative_for("kind")
    )
    bridge: Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,14}$")] | None = Field(
        None, json_schema_extra=accompanies("vlan")
    )
    nat: Annotated[IPv4Interface, AfterValidator(_check_gateway)] | None = Field(
        None, json_schema_extra=alternative_for("kind")
    )
    dhcp: bool = Field(True, json_schema_extra=accompanies("nat"))
    reservations: Annotated[dict[MacAddress, IPv4Address], Field(max_length=MAX_ENTRIES)] = Field(
        {}, json_schema_extra=accompanies("nat")
    )
    forwards: Annotated[tuple[PortForward, ...], Field(max_length=MAX_ENTRIES)] = Field(
        (), json_schema_extra=accompanies("nat")
    )
    nodes: tuple[NodeName, ...] = ()

    @model_validator(mode="after")
    def _check(self) -> Self:
        if (self.nat is None) == (self.vlan is None):
            raise ValueError("a network needs either vlan or nat")
        if (self.bridge is None) != (self.vlan is None):
            raise ValueError("a VLAN needs a bridge, and a NAT network has none")
        if self.nat is None:
            if self.forwards or self.reservations or not self.dhcp:
                raise ValueError("only a NAT network has DHCP, reservations and forwarded ports")
            return self
        if self.reservations and not self.dhcp:
            raise ValueError("reservations need DHCP")
        subnet, reserved = self.nat.network, list(self.reservations.values())
        for address in (*reserved, *(each.address for each in self.forwards)):
            if address not in subnet or address in (subnet[0], subnet[-1], self.nat.ip):
                raise ValueError(f"{address} is not an address for a guest in {subnet}")
            if reserved.count(address) > 1:
                raise ValueError(f"{address} is reserved for two MAC addresses")
        if len({each.source for each in self.forwards}) < len(self.forwards):
            raise ValueError("a port can be forwarded only once")
        return self

    def is_on(self, node: str) -> bool:
        """Return whether a node has this network."""
        return not self.nodes or node in self.nodes

    def shares_node(self, other: GuestNetwork) -> bool:
        """Return whether a node can have both networks."""
        return not self.nodes or any(map(other.is_on, self.nodes))


def check_networks(networks: Mapping[str, GuestNetwork]) -> Mapping[str, GuestNetwork]:
    """Raise ValueError if networks conflict with each other."""
    if len(networks) > MAX_NETWORKS:
        raise ValueError(f"at most {MAX_NETWORKS} guest networks are supported")
    for name, network in networks.items():
        if network.bridge in networks:
            raise ValueError(f"the bridge of {name} must be a node's bridge, not a guest network")
    for (first, one), (second, other) in combinations(networks.items(), 2):
        if one.nat is None or other.nat is None or not one.shares_node(other):
            continue
        if one.nat.network.overlaps(other.nat.network):
            raise ValueError(f"the subnets of {first} and {second} overlap")
        if both := {x.source for x in one.forwards} & {x.source for x in other.forwards}:
            raise ValueError(f"both {first} and {second} forward port {min(both)}")
    return networks


GuestNetworks = Annotated[dict[NetworkName, GuestNetwork], AfterValidator(check_networks)]
