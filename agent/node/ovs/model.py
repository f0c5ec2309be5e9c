"""The node's Open vSwitch settings, and the state that they are compared with."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import Field, ValidationError, model_validator

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import Model
from agent.core.template import render
from agent.core.toml import TomlError, parse_toml
from agent.core.toml_errors import explain_invalid_file

PATH = Path("/etc/slipway/ovs.toml")
UNIT = "slipway-ovs.service"
# The kernel's master of every port of every Open vSwitch bridge.
DATAPATH = "ovs-system"
ETHERNET_MTU = 1500

Name = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,14}$")]
Mac = Annotated[str, Field(pattern=r"^[0-9a-f]{2}(:[0-9a-f]{2}){5}$")]
Mtu = Annotated[int, Field(ge=576, le=65535, strict=True)]
Milliseconds = Annotated[int, Field(ge=0, le=60_000, strict=True)]
BondMode = Literal["active-backup", "balance-slb", "802.3ad"]


class Bridge(Model):
    """A bridge. Each port is a NIC or a bond."""

    name: Name
    ports: tuple[Name, ...] = ()
    mtu: Mtu | None = None


class Bond(Model):
    """A bond of NICs, with the keys of the answer file's [[network.bonds]]."""

    name: Name
    mode: BondMode
    interfaces: Annotated[tuple[Name, ...], Field(min_length=1)]
    primary: Name | None = None
    lacp_rate: Literal["slow", "fast"] | None = Field(None, alias="lacp-rate")
    updelay: Milliseconds = 0
    downdelay: Milliseconds = 0
    mtu: Mtu | None = None

    @model_validator(mode="after")
    def _options_fit_the_mode(self) -> Self:
        if self.primary and (self.mode != "active-backup" or self.primary not in self.interfaces):
            raise ValueError("primary must name one of the interfaces of an active-backup bond")
        if self.lacp_rate and self.mode != "802.3ad":
            raise ValueError("lacp-rate needs the mode 802.3ad")
        return self


class Vlan(Model):
    """The node's own interface in a VLAN of the bridge `interface`."""

    name: Name
    id: Annotated[int, Field(ge=1, le=4094, strict=True)]
    interface: Name
    mtu: Mtu | None = None


class OvsConfig(Model):
    """The content of PATH. `macs` identifies each NIC, because a NIC's name can change."""

    bridges: tuple[Bridge, ...] = ()
    bonds: tuple[Bond, ...] = ()
    vlans: tuple[Vlan, ...] = ()
    macs: dict[Name, Mac] = {}

    def list_port_nics(self, port: str) -> tuple[str, ...]:
        """Return the NICs of a bridge's port, which is a bond or a NIC."""
        return next((bond.interfaces for bond in self.bonds if bond.name == port), (port,))

    @property
    def nics(self) -> tuple[str, ...]:
        """The NICs of all bridges."""
        ports = (port for bridge in self.bridges for port in bridge.ports)
        return tuple(nic for port in ports for nic in self.list_port_nics(port))

    @property
    def internal_interfaces(self) -> tuple[str, ...]:
        """The interfaces that Open vSwitch creates, which can have IP addresses."""
        return (*(x.name for x in self.bridges), *(x.name for x in self.vlans))

    @model_validator(mode="after")
    def _links_fit_together(self) -> Self:
        names = (DATAPATH, *self.internal_interfaces, *(x.name for x in self.bonds), *self.nics)
        for name, count in Counter(names).items():
            if count > 1:
                raise ValueError(f"{name} is used twice, as a name or as a port")
        for bond in self.bonds:
            if not any(bond.name in bridge.ports for bridge in self.bridges):
                raise ValueError(f"the bond {bond.name} is not a port of a bridge")
        for vlan in self.vlans:
            if vlan.interface not in (bridge.name for bridge in self.bridges):
                raise ValueError(
                    f"the interface of the VLAN {vlan.name} must be one of the bridges"
                )
        return self


def parse_config(text: str, where: str = str(PATH)) -> OvsConfig:
    """Parse the settings. Raises SlipwayError."""
    try:
        return OvsConfig.model_validate(parse_toml(text))
    except (TomlError, ValidationError) as error:
        reason = explain_invalid_file(error)
    raise SlipwayError(reason, where=where, code=ErrorCode.INVALID)


def format_config(config: OvsConfig) -> str:
    """Return the settings as TOML."""
    tables = config.model_dump(by_alias=True, exclude_defaults=True, exclude={"macs"})
    return render("agent/etc/slipway/ovs.toml", tables=tables, macs=config.macs)


@dataclass(frozen=True)
class Port:
    """A port in Open vSwitch's database. `is_managed` says that Slipway's settings created it."""

    bridge: str
    interfaces: frozenset[str]
    is_managed: bool = False
    is_internal: bool = False


@dataclass(frozen=True)
class SwitchState:
    """Open vSwitch's database. `bridges` says for each bridge whether it is managed."""

    bridges: Mapping[str, bool] = field(default_factory=dict)
    ports: Mapping[str, Port] = field(default_factory=dict)


@dataclass(frozen=True)
class Link:
    """One of the kernel's network interfaces.

    Attributes:
        mac: The permanent MAC address.
        kind: The type of a virtual interface, such as "bridge"; empty for a physical NIC.
        master: The bridge, bond or datapath that it is a port of.
        has_address: It has an IP address that is not link-local.
        has_profile: One of NetworkManager's profiles names its MAC address.
    """

    mac: str
    kind: str = ""
    master: str = ""
    has_address: bool = False
    has_profile: bool = False
