"""A node's interfaces as users name them: one flat record each, which becomes a [network] table."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Annotated, Any, Literal

from pydantic import ConfigDict, ValidationError

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import Model
from agent.core.request_fields import NONE, Option
from agent.core.table import Table, to_kebab_case
from agent.network.node.tables.addresses import Domains, HostAddresses
from agent.network.node.tables.links import Bond, BondMode, Bridge, HashPolicy, LinkTable, Vlan
from agent.network.node.tables.network import Gateways

Kind = Literal["bridge", "ovs-bridge", "bond", "vlan", "nic"]
Words = tuple[str, ...] | None
_TABLES: dict[str, type[LinkTable]] = {"bond": Bond, "vlan": Vlan, "nic": LinkTable}
# The settings that the answer file's tables call otherwise.
_KEYS = {"addresses": "cidr", "parent": "interface", "vlan": "id"}
_ROUTE = re.compile(r"(\S+)(?: via (\S+))?(?: metric ([0-9]{1,10}))?")


class InterfaceSettings(Model):
    """The settings of all kinds of interface. In a change, an empty value removes a setting."""

    ports: Annotated[Words, Option("ports of a bridge or bond", "NAME", empty=NONE)] = None
    addresses: Annotated[
        Words, Option("static IP address", "ADDRESS/PREFIX", name="address", empty=NONE)
    ] = None
    dhcp: Annotated[
        bool | None, Option("configure the IP versions without a static address automatically")
    ] = None
    gateways: Annotated[Words, Option("default gateway", "ADDRESS", name="gateway", empty=NONE)] = (
        None
    )
    routes: Annotated[
        Words, Option("'NETWORK [via ADDRESS] [metric N]'", "ROUTE", name="route", empty=NONE)
    ] = None
    dns: Annotated[Words, Option("DNS server", "ADDRESS", empty=NONE)] = None
    search: Annotated[Words, Option("DNS search domain", "DOMAIN", empty=NONE)] = None
    mtu: Annotated[int | None, Option("MTU; 0 for the default", "BYTES")] = None
    vlan_aware: Annotated[bool | None, Option("let a Linux bridge filter VLANs")] = None
    vlans: Annotated[
        str | None, Option("VLANs of a VLAN-aware bridge, such as 10,20-29", "LIST", empty=("all",))
    ] = None
    parent: Annotated[str | None, Option("interface that carries a VLAN", "NAME")] = None
    vlan: Annotated[int | None, Option("ID of a VLAN", "ID")] = None
    mode: Annotated[BondMode | None, Option("mode of a bond", "MODE")] = None
    primary: Annotated[str | None, Option("preferred NIC of a bond", "NAME", empty=NONE)] = None
    xmit_hash_policy: Annotated[
        Literal[HashPolicy, ""] | None, Option("how a bond chooses a NIC", "POLICY", empty=NONE)
    ] = None
    lacp_rate: Annotated[
        Literal["slow", "fast", ""] | None, Option("rate of LACP packets", "RATE", empty=NONE)
    ] = None
    updelay: Annotated[int | None, Option("delay before a bond uses a NIC", "MILLISECONDS")] = None
    downdelay: Annotated[int | None, Option("delay before a bond drops a NIC", "MILLISECONDS")] = (
        None
    )


class Interface(InterfaceSettings):
    """An interface. What is not set is None."""

    model_config = ConfigDict(extra="ignore")
    kind: Kind

    @property
    def lower(self) -> tuple[str, ...]:
        """Its ports or its parent."""
        return (self.parent,) if self.parent else self.ports or ()

    @property
    def values(self) -> dict[str, Any]:
        """What is set."""
        return {"kind": self.kind} | self.model_dump(mode="json", exclude_none=True)

    def change(self, **values: Any) -> Interface:
        """Return it with other values. Raises ValidationError."""
        return Interface(**{key: x for key, x in (self.values | values).items() if x})


Interfaces = Mapping[str, Interface]


class Resolution(Table):
    """The settings that the answer file has only for the management interface."""

    gateways: Gateways = ()
    dns: HostAddresses = ()
    search: Domains = ()


def make_tables(name: str, interface: Interface) -> tuple[LinkTable, Resolution]:
    """Validate an interface as the answer file would. Raises SlipwayError."""
    values = interface.values | {"name": name}
    kind = values.pop("kind")
    keys = _KEYS | ({"ports": "interfaces"} if kind == "bond" else {})
    values |= {"kind": "openvswitch"} if kind == "ovs-bridge" else {}
    values["routes"] = [_parse_route(each) for each in interface.routes or ()]
    common = {key: values.pop(key) for key in Resolution.model_fields.keys() & values.keys()}
    try:
        table = _TABLES.get(kind, Bridge).model_validate(
            {keys.get(x, x): y for x, y in values.items()}
        )
        return table, Resolution.model_validate(common)
    except ValidationError as error:
        first = error.errors()[0]
        key = str(next(iter(first["loc"]), "")).replace("-", "_")
        field = {new: old for old, new in keys.items()}.get(key, key)
        option = to_kebab_case(field)
        reason = {
            "extra_forbidden": f"the kind {kind} has no setting {option}",
            "missing": f"the kind {kind} needs the setting {option}",
            "conflict": first["msg"],
        }.get(first["type"], f"invalid {option}: {first['msg']}")
        raise SlipwayError(reason, where=name, code=ErrorCode.INVALID, field=field) from None


def _parse_route(text: str) -> dict[str, object]:
    if found := _ROUTE.fullmatch(" ".join(text.split())):
        return {"to": found[1], "via": found[2], "metric": found[3] and int(found[3])}
    message = "write a route like '203.0.113.0/24 via 192.0.2.1'"
    raise SlipwayError(message, code=ErrorCode.INVALID, field="routes")
