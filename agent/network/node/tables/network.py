"""The [network] table, and the setting that takes the node's FQDN from DHCP.

`source`, `cidr`, `dns`, `gateway`, `filter` and `interface-name-pinning` have the same meaning as
in the Proxmox format. The other keys are extensions.
"""

from __future__ import annotations

from collections import Counter
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, StrictBool, field_validator, model_validator

from agent.core.field_types import invalid_value_error
from agent.core.merge_rules import alternative_for, applies_if
from agent.core.table import Table, conflict_error
from agent.network.node.tables.addresses import (
    Domain,
    Domains,
    HostAddress,
    HostAddresses,
    HostInterface,
    HostInterfaces,
    LinkName,
    MacAddress,
    Mtu,
)
from agent.network.node.tables.links import (
    MAX_LINKS_OR_ROUTES,
    Bond,
    Bridge,
    GlobPattern,
    InterfaceSelector,
    LinkTable,
    Routes,
    Vlan,
)

# The default interface for the management address.
MANAGEMENT_BRIDGE = "vmbr0"


def _at_least_two(name: str) -> str:
    if len(name) < 2:
        raise invalid_value_error("a name of 2 to 15 characters")
    return name


def _one_for_each_version(gateway: tuple[HostAddress, ...]) -> tuple[HostAddress, ...]:
    if len({address.version for address in gateway}) < len(gateway):
        raise invalid_value_error("at most one gateway for IPv4 and one for IPv6")
    return gateway


Gateways = Annotated[HostAddresses, AfterValidator(_one_for_each_version)]


class FqdnFromDhcp(Table):
    """Use the host name of the DHCP lease (option 12). `domain` overrides the lease's domain."""

    source: Literal["from-dhcp"] = Field(
        description="Take the host name from the DHCP lease (option 12)"
    )
    domain: Domain | Literal[""] = Field(
        "", description="Domain of the node; default: the domain of the DHCP lease"
    )


class InterfaceNamePinning(Table):
    """Fixed NIC names by MAC address. NICs that are not in the mapping become nic0, nic1 …"""

    enabled: StrictBool = Field(description="Pin the names of all NICs")
    mapping: dict[MacAddress, Annotated[LinkName, AfterValidator(_at_least_two)]] = Field(
        {}, description="Maps MAC addresses to names. Other NICs are named nic0, nic1 and so on"
    )

    @field_validator("mapping")
    @classmethod
    def _unique(cls, mapping: dict[str, str]) -> dict[str, str]:
        for name, count in Counter(mapping.values()).items():
            if count > 1:
                raise conflict_error(f"{name} is given to {count} NICs")
        return mapping


class NetworkTable(Table):
    """The keys of [network] that apply to every address source."""

    filter: dict[str, GlobPattern] | None = Field(
        None,
        min_length=1,
        description="udev properties and globs that select the management NIC: the first NIC by "
        "name whose link is up and that matches any entry",
        json_schema_extra=alternative_for("nic"),
    )
    interface: InterfaceSelector | None = Field(
        None,
        description="Port of the management bridge: the name of a NIC, bond or VLAN, or a match "
        "table for one NIC",
        json_schema_extra=alternative_for("nic"),
    )
    interface_name_pinning: InterfaceNamePinning | None = Field(
        None, description="Fixed NIC names that do not change when hardware is added"
    )
    management_interface: LinkName = Field(
        MANAGEMENT_BRIDGE,
        description="Interface that has the node's IP address. It is created as a bridge, unless "
        "`bonds`, `vlans` or `bridges` defines it",
    )
    search: Domains = Field((), description="DNS search domains; default: the node's domain")
    mtu: Mtu | None = Field(None, description="MTU of the management interface in bytes")
    routes: Routes = Field((), description="Static routes of the management interface")
    bonds: tuple[Bond, ...] = Field(
        (), max_length=MAX_LINKS_OR_ROUTES, description="Bonds of several NICs"
    )
    vlans: tuple[Vlan, ...] = Field(
        (), max_length=MAX_LINKS_OR_ROUTES, description="Tagged VLAN interfaces"
    )
    bridges: tuple[Bridge, ...] = Field(
        (), max_length=MAX_LINKS_OR_ROUTES, description="Bridges that guests connect to"
    )

    @property
    def links(self) -> tuple[LinkTable, ...]:
        """All bonds, VLANs and bridges that the answer file defines."""
        return (*self.bonds, *self.vlans, *self.bridges)

    @property
    def static_addresses(self) -> tuple[str, ...]:
        """The static IP addresses of all interfaces, without prefix lengths."""
        tables = (self, *self.links)
        return tuple(str(x.ip) for table in tables for x in getattr(table, "cidr", ()))

    @model_validator(mode="after")
    def _links_fit_together(self) -> Self:
        for name, count in Counter(link.name for link in self.links).items():
            if count > 1:
                raise conflict_error(f"{count} interfaces are named {name}")
        management = next((x for x in self.links if x.name == self.management_interface), None)
        if self.filter and self.interface:
            raise conflict_error("give filter or interface, not both")
        if management and (self.filter or self.interface):
            raise conflict_error(
                f"{management.name} has its own table, which defines its ports: "
                "remove filter and interface"
            )
        if management and (management.cidr or management.dhcp or management.routes):
            raise conflict_error(
                f"addresses and routes of {management.name} belong in [network] itself"
            )
        if management and management.mtu and self.mtu:
            raise conflict_error(f"give the MTU of {management.name} once")
        return self


class NetworkFromDhcp(NetworkTable):
    """Write the installer's DHCP lease to the node as a static configuration."""

    source: Literal["from-dhcp"] = Field(
        description="Write the installer's DHCP lease to the node as a static configuration"
    )


class NetworkFromAnswer(NetworkTable):
    """Static addresses."""

    source: Literal["from-answer"] = Field(description="Use the static addresses of this table")
    cidr: HostInterfaces = Field(
        description="IP addresses of the node in CIDR notation",
        json_schema_extra=applies_if("source", "from-answer"),
    )
    dns: HostAddresses = Field(description="DNS servers; `[]` for none")
    gateway: Gateways = Field(
        description="Default gateway, at most one per IP version; `[]` for none",
        json_schema_extra=applies_if("source", "from-answer"),
    )

    @field_validator("cidr")
    @classmethod
    def _at_least_one(cls, cidr: tuple[HostInterface, ...]) -> tuple[HostInterface, ...]:
        if not cidr:
            raise invalid_value_error("at least one address")
        return cidr


class NetworkDhcp(NetworkTable):
    """Use DHCP for IPv4 and router advertisements for IPv6 on the installed node."""

    source: Literal["dhcp"] = Field(
        description="Use DHCP and IPv6 router advertisements at every boot"
    )
    cidr: HostInterfaces = Field(
        (),
        description="Static IP addresses, which disable automatic configuration for their IP "
        "version",
    )
    gateway: Gateways = Field(
        (), description="Default gateways for the IP versions that have static addresses"
    )
    dns: HostAddresses = Field((), description="DNS servers in addition to those of the lease")


AnyNetworkTable = Annotated[
    NetworkFromDhcp | NetworkFromAnswer | NetworkDhcp, Field(discriminator="source")
]
