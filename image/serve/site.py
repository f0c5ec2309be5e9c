"""The site file: the one model that validates and documents it."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv4Network, ip_address
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, Field, model_validator

from agent.bmc.model import BmcAddress, BootDevice
from agent.core.field_types import ClusterName, Host, Name, NodeName, Port, invalid_value_error
from agent.core.table import SingleLine, conflict_error
from installer.answers.table import AnswerTable, HttpUrl

Approval = Literal["listed", "on-sight", "by-hand"]
Pattern = Annotated[str, Field(min_length=1, max_length=255)]


def _seconds(value: int) -> int:
    if not 1 <= value <= 7 * 86400:
        raise invalid_value_error("seconds from 1 to 604800")
    return value


def _pointer(value: str) -> str:
    if not value.startswith("/"):
        raise invalid_value_error('a JSON pointer into the posted identity, as "/dmi/system/name"')
    return value


def _node_addresses(value: str | tuple[str, ...]) -> str | tuple[str, ...]:
    try:
        if isinstance(value, str):
            return str(ip_address(value)) if value else ""
        return tuple(str(ip_address(address)) for address in value)
    except ValueError:
        raise invalid_value_error("a list of addresses, an address, or an empty string") from None


NodeAddresses = Annotated[str | tuple[str, ...], AfterValidator(_node_addresses)]
Pointer = Annotated[str, AfterValidator(_pointer)]
Seconds = Annotated[int, AfterValidator(_seconds)]


class Server(AnswerTable):
    """The netboot server's addresses, files and approval policy."""

    address: Host = Field(
        description="IP address or name at which machines reach this server; if it is an address "
        "of this host, the server listens only there"
    )
    http_port: Port = Field(80, description="Port of boot scripts and netboot files")
    https_port: Port = Field(443, description="Port of answer files, events and the web UI")
    netboot: Path | None = Field(
        None, description="Folder of the netboot files; default: `out/netboot` of the checkout"
    )
    static_url: HttpUrl | None = Field(
        None,
        description="URL of the netboot files, if another web server hosts them; "
        "default: this server",
    )
    state: Path | None = Field(
        None, description="Folder that the server keeps its state in; default: SITE.state"
    )
    certificate: Path | None = Field(
        None, description="Certificate (PEM) of the server; default: a self-signed one"
    )
    key: Path | None = Field(None, description="Private key (PEM) of the certificate")
    password_file: Path | None = Field(
        None,
        description="File with the web UI's password; default: one is generated and printed once",
    )
    approve: Approval = Field(
        "listed",
        description="Which machines are approved automatically: those that a "
        "`[[machines]]` table matches, all, or none",
    )
    answer_timeout: Seconds = Field(
        86400, description="Seconds that a booted installer waits for approval"
    )
    boot_timeout: Seconds = Field(
        1800,
        description="Seconds until a server that was powered on through its BMC must have "
        "requested its answer file, and between its later reports",
    )

    @model_validator(mode="after")
    def _check_certificate(self) -> Server:
        if (self.certificate is None) != (self.key is None):
            raise conflict_error("certificate and key belong together")
        return self

    @model_validator(mode="after")
    def _check_ports(self) -> Server:
        if self.http_port == self.https_port:
            raise conflict_error(f"http-port and https-port cannot both be {self.http_port}")
        return self


class Dhcp(AnswerTable):
    """DHCP and TFTP by dnsmasq."""

    interface: SingleLine = Field(description="Network interface that faces the machines")
    mode: Literal["proxy", "full"] = Field(
        "proxy",
        description="Run as proxy DHCP beside an existing DHCP server, or as the DHCP server",
    )
    network: IPv4Network = Field(description="The machines' network")
    range: tuple[IPv4Address, IPv4Address] | None = Field(
        None, description="First and last address to lease; with `full`"
    )
    lease: Annotated[str, Field(pattern=r"^[1-9][0-9]{0,5}[smhd]?$")] = Field(
        "1h", description="How long a lease is valid; with `full`"
    )
    router: IPv4Address | None = Field(None, description="Default router; with `full`")
    dns: tuple[IPv4Address, ...] = Field((), description="Name servers; with `full`")

    @model_validator(mode="after")
    def _check_mode(self) -> Dhcp:
        if self.mode == "full" and self.range is None:
            raise conflict_error("mode full needs range")
        if self.mode == "proxy" and (self.range or self.router or self.dns):
            raise conflict_error("range, router and dns belong to mode full")
        for address in [*(self.range or ()), *filter(None, [self.router])]:
            if address not in self.network:
                raise conflict_error(f"{address} is not in the network {self.network}")
        return self


class Match(AnswerTable):
    """The conditions that a machine must all meet. `*` and `?` are wildcards."""

    mac: Pattern | None = Field(None, description="MAC address of one of its NICs")
    serial: Pattern | None = Field(None, description="Serial number of the system")
    uuid: Pattern | None = Field(None, description="UUID of the system")
    identity: dict[Pointer, Pattern] = Field(
        {}, description="JSON pointers into the posted identity, and their expected values"
    )

    @model_validator(mode="after")
    def _check_some(self) -> Match:
        if not (self.mac or self.serial or self.uuid or self.identity):
            raise conflict_error("match needs at least one of mac, serial, uuid, identity")
        return self


class BmcSettings(AnswerTable):
    """The keys of a BMC that the site's [bmc] table can set for all."""

    username: SingleLine | None = Field(None, description="Account on the BMC")
    password_file: Path | None = Field(None, description="File with that account's password")
    boot: BootDevice = Field(
        "network", description="Boot the installer by PXE, or from virtual media (Redfish only)"
    )
    firmware: Literal["uefi", "bios"] = Field(
        "uefi", description="The server's boot mode, which IPMI must be told"
    )
    kernel_parameters: tuple[SingleLine, ...] = Field(
        (),
        description="Kernel parameters of virtual media, such as `ip=` or `vlan=`; default: the "
        "static IPv4 address of the answer file, or else DHCP",
    )
    fencing: bool = Field(
        True, description="Give the BMC and its password to the server's cluster, for fencing"
    )


class SiteBmc(BmcSettings, BmcAddress):
    """The BMC of one server."""


class Scope(AnswerTable):
    """The keys that groups and machines share."""

    name: Name = Field(description="Name in this file, the web UI and messages")
    match: Match = Field(description="Which machines it applies to")
    variables: dict[str, Any] = Field({}, description="Values for templates, by name")
    answer: dict[str, Any] = Field({}, description="Keys of the answer file; strings are templates")


class Group(Scope):
    """A group of machines that share settings."""

    approve: Approval | None = Field(None, description="As in `[server]`, for this group")
    cluster: ClusterName | None = Field(
        None, description="Name of the cluster that the group's machines form"
    )
    nodes: dict[NodeName, NodeAddresses] = Field(
        {},
        description="The cluster's nodes: hostname to IP address, or to a list with an address "
        "for each cluster link. An address may be empty if the name resolves; the kit then uses "
        "join tokens",
    )
    join_tokens: bool = Field(
        False,
        description="Let the first node create the cluster and the others join with tokens, even "
        "if all addresses are known",
    )
    bmcs: tuple[SiteBmc, ...] = Field(
        (), description="The [BMCs](bmc.md) of its servers that have no `[[machines]]` table"
    )

    @property
    def addresses(self) -> dict[str, tuple[str, ...]]:
        """Each node's address on each cluster link; none for a node that is found through DNS."""
        return {
            node: tuple(filter(None, [given])) if isinstance(given, str) else given
            for node, given in self.nodes.items()
        }

    @model_validator(mode="after")
    def _check_cluster(self) -> Group:
        if bool(self.cluster) != bool(self.nodes):
            raise conflict_error("cluster and nodes belong together")
        return self


class Machine(Scope):
    """One machine. It belongs to the group that also matches it, if any."""

    bmc: SiteBmc | None = Field(None, description="Its [BMC](bmc.md)")


class Site(AnswerTable):
    """A site file."""

    server: Server = Field(description="The server itself")
    dhcp: Dhcp | None = Field(None, description="DHCP and TFTP; without it neither is served")
    bmc: BmcSettings = Field(BmcSettings(), description="Defaults for all [BMCs](bmc.md)")
    variables: dict[str, Any] = Field({}, description="Values for templates, by name")
    answer: dict[str, Any] = Field(
        {}, description="Keys of every machine's answer file; strings are templates"
    )
    groups: tuple[Group, ...] = Field((), description="Groups of machines that share settings")
    machines: tuple[Machine, ...] = Field((), description="Individual machines")

    @model_validator(mode="after")
    def _check_address(self) -> Site:
        if self.dhcp:
            try:
                IPv4Address(self.server.address)
            except ValueError:
                raise conflict_error(
                    "with dhcp, server.address has to be an IPv4 address"
                ) from None
        return self

    @model_validator(mode="after")
    def _check_names(self) -> Site:
        for what, names in {
            "groups": [group.name for group in self.groups],
            "machines": [machine.name for machine in self.machines],
        }.items():
            if len(set(names)) != len(names):
                raise conflict_error(f"two {what} tables have the same name")
        return self
