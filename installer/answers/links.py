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

from agent.core.values import refuse
from installer.answers.addresses import (
    Destination,
    HostAddress,
    HostInterfaces,
    LinkName,
    Mtu,
    VlanId,
)
from installer.answers.table import Table, conflict

# More interfaces or routes than this are a mistake, or an attempt to overload the planner.
MOST = 256
# VLAN 1 is the untagged VLAN of a bridge's ports.
TAGGED_VLANS = range(2, 4095)
VLAN_RANGE = re.compile(r"([0-9]{1,4})(?:-([0-9]{1,4}))?")
Pattern = Annotated[str, Field(min_length=1, max_length=255)]
Milliseconds = Annotated[int, Field(ge=0, le=60_000, strict=True)]

BondMode = Literal[
    "balance-rr",
    "active-backup",
    "balance-xor",
    "broadcast",
    "802.3ad",
    "balance-tlb",
    "balance-alb",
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

    name: Pattern | None = Field(None, description="Glob for the pinned name or the kernel name")
    mac: Pattern | None = Field(
        None, description="Glob for the MAC address, in upper or lower case"
    )
    driver: Pattern | None = Field(None, description="Glob for the kernel driver")
    pci_path: Pattern | None = Field(
        None, description="Glob for the bus address, as in udev's ID_PATH: `pci-0000:3b:00.0`"
    )
    udev: dict[str, Pattern] = Field(
        {}, description="udev properties and globs, which must all match"
    )

    @model_validator(mode="after")
    def _not_empty(self) -> Self:
        if not self.udev and not any((self.name, self.mac, self.driver, self.pci_path)):
            raise refuse("at least one of name, mac, driver, pci-path and udev")
        return self

    @property
    def globs(self) -> tuple[str, ...]:
        """All patterns of the match."""
        given = (self.name, self.mac, self.driver, self.pci_path, *self.udev.values())
        return tuple(filter(None, given))


def _kind_of_choice(value: object) -> str:
    return "match" if isinstance(value, (dict, InterfaceMatch)) else "name"


# Either an interface name or a table that matches NICs by their attributes.
LinkChoice = Annotated[
    Annotated[LinkName, Tag("name")] | Annotated[InterfaceMatch, Tag("match")],
    Discriminator(_kind_of_choice),
]


class Route(Table):
    """A static route."""

    to: Destination = Field(description="Destination network")
    via: HostAddress | None = Field(
        None, description="Gateway address; without it, the destination is on-link"
    )
    metric: Annotated[int, Field(ge=0, le=2**32 - 1, strict=True)] | None = Field(
        None, description="Route metric; the lowest is preferred"
    )

    @model_validator(mode="after")
    def _one_family(self) -> Self:
        if self.via and self.via.version != self.to.version:
            raise conflict(f"{self.via} cannot be the gateway to {self.to}")
        return self


Routes = Annotated[tuple[Route, ...], Field(max_length=MOST)]


class Link(Table):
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


class Bond(Link):
    """A bond of several NICs. Times are in milliseconds."""

    mode: BondMode = Field(description="Bonding mode; `802.3ad` is LACP")
    interfaces: tuple[LinkChoice, ...] = Field(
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
    def _at_least_one(cls, interfaces: tuple[LinkChoice, ...]) -> tuple[LinkChoice, ...]:
        if not interfaces:
            raise refuse("at least one NIC")
        return interfaces

    @model_validator(mode="after")
    def _options_fit_the_mode(self) -> Self:
        for option, modes in BOND_OPTION_MODES.items():
            if getattr(self, option) is not None and self.mode not in modes:
                key = option.replace("_", "-")
                raise conflict(f"{key} works with mode {', '.join(modes)}, not {self.mode}")
        if not self.miimon and (self.updelay or self.downdelay):
            raise conflict("updelay and downdelay need miimon")
        return self


class Vlan(Link):
    """A tagged VLAN interface."""

    id: VlanId = Field(description="VLAN ID")
    interface: LinkName = Field(description="Parent NIC, bond or bridge")


def vlan_ids(text: str) -> frozenset[int]:
    """Parse a VLAN list such as "10,20-29". Spaces also separate entries, as in `bridge-vids`."""
    ids: set[int] = set()
    for word in text.replace(",", " ").split() or [""]:
        found = VLAN_RANGE.fullmatch(word)
        first, last = (int(found[1]), int(found[2] or found[1])) if found else (0, 0)
        if first > last or first not in TAGGED_VLANS or last not in TAGGED_VLANS:
            raise refuse('VLAN IDs and ranges from 2 to 4094, such as "10,20-29"')
        ids.update(range(first, last + 1))
    return frozenset(ids)


def _join_vlans(value: object) -> object:
    """Convert a single ID, or an array of IDs and ranges, to a comma-separated string."""
    items = value if isinstance(value, (list, tuple)) else [value]
    return ",".join(map(str, items)) if all(type(x) in (int, str) for x in items) else value


def _check_vlans(text: str) -> str:
    vlan_ids(text)
    return text


_VLAN_FORMS = [{"type": "string", "maxLength": 4096}, {"type": "integer"}]
VlanList = Annotated[
    str,
    Field(max_length=4096),
    BeforeValidator(_join_vlans),
    AfterValidator(_check_vlans),
    WithJsonSchema({"anyOf": [*_VLAN_FORMS, {"type": "array", "items": {"anyOf": _VLAN_FORMS}}]}),
]


class Bridge(Link):
    """A bridge that guests connect to. Ports are optional."""

    kind: Literal["linux", "openvswitch"] = Field(
        "linux",
        description="Bridge type. `openvswitch` is always rejected: create such a bridge on the "
        "installed node",
    )
    ports: tuple[LinkChoice, ...] = Field(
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
            raise conflict("vlans needs vlan-aware = true")
        return self

    @model_validator(mode="after")
    def _open_vswitch_knows_vlans(self) -> Self:
        if self.kind == "openvswitch" and self.vlan_aware:
            raise conflict("vlan-aware is for kind linux; Open vSwitch always passes VLANs")
        return self
