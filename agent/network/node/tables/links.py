"""The interface tables of [network]: NIC matches, bonds, VLANs and bridges."""

from __future__ import annotations

import re
from typing import Annotated, Literal, Self

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Discriminator,
    Field,
    StrictBool,
    Tag,
    WithJsonSchema,
    field_validator,
    model_validator,
)

from agent.core.field_types import invalid_value_error
from agent.core.table import Table, conflict_error
from agent.network.node.tables.addresses import (
    HostAddress,
    HostInterfaces,
    LinkName,
    Mtu,
    RouteDestination,
    VlanId,
)

# More interfaces or routes than this are a mistake, or an attempt to overload the planner.
MAX_LINKS_OR_ROUTES = 256
# VLAN 1 is the untagged VLAN of a bridge's ports.
TAGGED_VLANS = range(2, 4095)
VLAN_RANGE_PATTERN = re.compile(r"([0-9]{1,4})(?:-([0-9]{1,4}))?")
GlobPattern = Annotated[str, Field(min_length=1, max_length=255)]
Milliseconds = Annotated[int, Field(ge=0, le=60_000, strict=True)]

BondMode = Literal[
    "balance-rr",
    "active-backup",
    "balance-xor",
    "broadcast",
    "802.3ad",
    "balance-tlb",
    "balance-alb",
    "balance-slb",
]
HashPolicy = Literal["layer2", "layer2+3", "layer3+4", "encap2+3", "encap3+4", "vlan+srcmac"]
# Bonding options that only some modes support (kernel: Documentation/networking/bonding.rst).
BOND_OPTION_MODES: dict[str, tuple[BondMode, ...]] = {
    "lacp_rate": ("802.3ad",),
    "ad_select": ("802.3ad",),
    "min_links": ("802.3ad",),
    "xmit_hash_policy": ("balance-xor", "802.3ad", "balance-tlb"),
    "primary": ("active-backup", "balance-tlb", "balance-alb"),
}


class InterfaceMatch(Table):
    """Selects NICs by their attributes. Values are globs, and a NIC must match all of them."""

    name: GlobPattern | None = Field(
        None, description="Glob for the pinned name or the kernel name"
    )
    mac: GlobPattern | None = Field(
        None, description="Glob for the MAC address, in upper or lower case"
    )
    driver: GlobPattern | None = Field(None, description="Glob for the kernel driver")
    pci_path: GlobPattern | None = Field(
        None, description="Glob for the bus address, as in udev's ID_PATH: `pci-0000:3b:00.0`"
    )
    udev: dict[str, GlobPattern] = Field(
        {}, description="udev properties and globs, which must all match"
    )

    @model_validator(mode="after")
    def _not_empty(self) -> Self:
        if not self.udev and not any((self.name, self.mac, self.driver, self.pci_path)):
            raise invalid_value_error("at least one of name, mac, driver, pci-path and udev")
        return self

    @property
    def globs(self) -> tuple[str, ...]:
        """All patterns of the match."""
        given = (self.name, self.mac, self.driver, self.pci_path, *self.udev.values())
        return tuple(filter(None, given))


def _kind_of_choice(value: object) -> str:
    return "match" if isinstance(value, (dict, InterfaceMatch)) else "name"


# Either an interface name or a table that matches NICs by their attributes.
InterfaceSelector = Annotated[
    Annotated[LinkName, Tag("name")] | Annotated[InterfaceMatch, Tag("match")],
    Discriminator(_kind_of_choice),
]


class Route(Table):
    """A static route."""

    to: RouteDestination = Field(description="Destination network")
    via: HostAddress | None = Field(
        None, description="Gateway address; without it, the destination is on-link"
    )
    metric: Annotated[int, Field(ge=0, le=2**32 - 1, strict=True)] | None = Field(
        None, description="Route metric; the lowest is preferred"
    )

    @model_validator(mode="after")
    def _one_family(self) -> Self:
        if self.via and self.via.version != self.to.version:
            raise conflict_error(f"{self.via} cannot be the gateway to {self.to}")
        return self


Routes = Annotated[tuple[Route, ...], Field(max_length=MAX_LINKS_OR_ROUTES)]


class LinkTable(Table):
    """The keys that bonds, VLANs and bridges have in common."""

    name: LinkName = Field(description="Interface name on the node")
    cidr: HostInterfaces = Field((), description="Static IP addresses in CIDR notation")
    dhcp: StrictBool = Field(
        False, description="Use DHCP and router advertisements, but not for the default route"
    )
    routes: Routes = Field((), description="Static routes")
    mtu: Mtu | None = Field(
        None,
        description="MTU in bytes; default: 1500, or the MTU that an interface on top of this one "
        "requires",
    )


class Bond(LinkTable):
    """A bond of several NICs. Times are in milliseconds."""

    mode: BondMode = Field(
        description="Bonding mode; `802.3ad` is LACP. A port of an Open vSwitch bridge has "
        "`active-backup`, `802.3ad` or `balance-slb`, which Linux bonds lack"
    )
    interfaces: tuple[InterfaceSelector, ...] = Field(
        description="Member NICs, each a name or a match table. The bond takes the MAC address of "
        "the first"
    )
    miimon: Milliseconds = Field(
        100, description="Link monitoring interval in milliseconds; 0 disables monitoring"
    )
    updelay: Milliseconds = Field(
        0, description="Delay in milliseconds before a NIC is enabled after its link comes up"
    )
    downdelay: Milliseconds = Field(
        0, description="Delay in milliseconds before a NIC is disabled after its link goes down"
    )
    primary: LinkName | None = Field(
        None, description="Preferred NIC, which is active whenever its link is up"
    )
    lacp_rate: Literal["slow", "fast"] | None = Field(
        None,
        description="Rate of LACP packets requested from the switch: every 30 seconds (`slow`) or "
        "every second (`fast`)",
    )
    ad_select: Literal["stable", "bandwidth", "count"] | None = Field(
        None, description="Policy for selecting the active LACP aggregator"
    )
    min_links: Annotated[int, Field(ge=0, le=64, strict=True)] | None = Field(
        None, description="Minimum number of NICs whose link must be up for the bond to be up"
    )
    xmit_hash_policy: HashPolicy | None = Field(
        None, description="Hash policy that distributes outgoing packets among the NICs"
    )

    @field_validator("interfaces")
    @classmethod
    def _at_least_one(
        cls, interfaces: tuple[InterfaceSelector, ...]
    ) -> tuple[InterfaceSelector, ...]:
        if not interfaces:
            raise invalid_value_error("at least one NIC")
        return interfaces

    @model_validator(mode="after")
    def _options_fit_the_mode(self) -> Self:
        for option, modes in BOND_OPTION_MODES.items():
            if getattr(self, option) is not None and self.mode not in modes:
                key = option.replace("_", "-")
                raise conflict_error(f"{key} works with mode {', '.join(modes)}, not {self.mode}")
        if not self.miimon and (self.updelay or self.downdelay):
            raise conflict_error("updelay and downdelay need miimon")
        return self


class Vlan(LinkTable):
    """A tagged VLAN interface."""

    id: VlanId = Field(description="VLAN ID")
    interface: LinkName = Field(description="Parent NIC, bond or bridge")


def parse_vlan_ids(text: str) -> frozenset[int]:
    """Parse a VLAN list such as "10,20-29". Spaces also separate entries, as in `bridge-vids`."""
    ids: set[int] = set()
    for word in text.replace(",", " ").split() or [""]:
        found = VLAN_RANGE_PATTERN.fullmatch(word)
        first, last = (int(found[1]), int(found[2] or found[1])) if found else (0, 0)
        if first > last or first not in TAGGED_VLANS or last not in TAGGED_VLANS:
            raise invalid_value_error('VLAN IDs and ranges from 2 to 4094, such as "10,20-29"')
        ids.update(range(first, last + 1))
    return frozenset(ids)


def _join_vlans(value: object) -> object:
    """Convert a single ID, or an array of IDs and ranges, to a comma-separated string."""
    items = value if isinstance(value, (list, tuple)) else [value]
    return ",".join(map(str, items)) if all(type(x) in (int, str) for x in items) else value


def _check_vlans(text: str) -> str:
    parse_vlan_ids(text)
    return text


_VLAN_FORMS = [{"type": "string", "maxLength": 4096}, {"type": "integer"}]
VlanList = Annotated[
    str,
    Field(max_length=4096),
    BeforeValidator(_join_vlans),
    AfterValidator(_check_vlans),
    WithJsonSchema({"anyOf": [*_VLAN_FORMS, {"type": "array", "items": {"anyOf": _VLAN_FORMS}}]}),
]


class Bridge(LinkTable):
    """A bridge that guests connect to. Ports are optional."""

    kind: Literal["linux", "openvswitch"] = Field(
        "linux",
        description="Bridge type. With `openvswitch`, Open vSwitch also creates the bonds in "
        "`ports` and the VLANs on the bridge",
    )
    ports: tuple[InterfaceSelector, ...] = Field(
        (),
        description="Bridge ports, each the name of a NIC, bond or VLAN, or a match table for "
        "NICs",
    )
    vlan_aware: StrictBool = Field(
        False, description="Enable VLAN filtering, so that each guest can have its own VLAN tags"
    )
    vlans: VlanList | None = Field(
        None,
        description='Tagged VLANs that the ports of a VLAN-aware bridge carry: `"10,20-29"` or '
        '`[10, "20-29"]`; default: 2 to 4094. The node\'s own VLANs on the bridge are added',
    )

    @model_validator(mode="after")
    def _vlans_need_filtering(self) -> Self:
        if self.vlans and not self.vlan_aware:
            raise conflict_error("vlans needs vlan-aware = true")
        return self

    @model_validator(mode="after")
    def _open_vswitch_knows_vlans(self) -> Self:
        if self.kind == "openvswitch" and self.vlan_aware:
            raise conflict_error("vlan-aware is for kind linux; Open vSwitch always passes VLANs")
        return self
