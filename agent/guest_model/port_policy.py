"""What a NIC may send beyond the baseline of all guests' ports. Pure.

The record names NICs by their MAC addresses, so a clone inherits no exception. A definition without
the record was written by another tool, or before the baseline existed. Its guest may depend on
tagged frames, and with several NICs on forwarding the members' packets, so it keeps both.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Literal

from pydantic import AfterValidator, Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.request_fields import NONE, Option, Restriction
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import DamagedRecordError
from agent.guest_model.metadata import Definition, read_record, with_record
from agent.guest_model.vm import Vm

PORTS_RECORD = "ports"
# The NIC may use every tag that its bridge lets it use.
ANY = "any"
Guard = Literal["on", "router", "off"]


def list_vlan_ranges(trunks: str) -> list[range]:
    """Return the VLANs of a list such as "10,20-29", sorted and merged. Raises ValueError."""
    ids: set[int] = set()
    for word in trunks.split(",") if trunks not in ("", ANY) else ():
        found = re.fullmatch(r"([0-9]{1,4})(?:-([0-9]{1,4}))?", word.strip())
        first, last = (int(found[1]), int(found[2] or found[1])) if found else (0, 0)
        if not 1 <= first <= last <= 4094:
            raise ValueError("use VLAN IDs and ranges from 1 to 4094, such as 10,20-29")
        ids.update(range(first, last + 1))
    firsts, lasts = (sorted(x for x in ids if x + step not in ids) for step in (-1, 1))
    return [range(first, last + 1) for first, last in zip(firsts, lasts)]


def format_vlan_range(ids: range) -> str:
    """Write a range as nftables, `bridge` and users do."""
    return f"{ids[0]}-{ids[-1]}" if len(ids) > 1 else str(ids[0])


def normalize_trunks(trunks: str) -> str:
    """Return the shortest spelling of a list of VLANs. Raises ValueError."""
    return ANY if trunks == ANY else ",".join(map(format_vlan_range, list_vlan_ranges(trunks)))


Trunks = Annotated[str, Field(max_length=16384), AfterValidator(normalize_trunks)]
# These are fields of the requests for both kinds of guest.
TrunksChange = Annotated[
    Trunks | None,
    Restriction("a VLAN trunk"),
    Option(
        "VLANs that the guest may use with its own tags, such as 10,20-29; any for all",
        "VLANS",
        empty=NONE,
    ),
]
GuardChange = Annotated[
    Guard | None,
    Restriction("an exception from the guard", lambda guard: guard in ("router", "off")),
    Option(
        "protection of the members; router: it may forward their packets; off: it may also claim "
        "their addresses and reach the cluster's ports; default: on"
    ),
]


class PortPolicy(LenientModel):
    """The exceptions of a NIC.

    Attributes:
        trunks: The VLANs whose tagged frames it may send and receive, or ANY.
        guard: "router" lets it send IP packets from members' addresses. "off" also lets it claim
            those addresses, and reach the cluster's ports.
    """

    trunks: Trunks = ""
    guard: Guard = "on"

    def with_change(self, trunks: str | None, guard: Guard | None, vlan: int | None) -> PortPolicy:
        """Apply the fields of a request. A NIC that gets a VLAN no longer has all others."""
        kept = "" if vlan and self.trunks == ANY else self.trunks
        return PortPolicy(trunks=kept if trunks is None else trunks, guard=guard or self.guard)

    def for_restore(self) -> PortPolicy:
        """A backup is not trusted, so it cannot turn the guard off."""
        return self.with_change(None, "on" if self.guard == "off" else None, None)


@dataclass(frozen=True)
class NicTags:
    """A NIC's MAC address, and whether its definition gives it one VLAN, or tagged VLANs."""

    mac: str
    has_vlan: bool
    is_trunk: bool


class _Record(LenientModel):
    """The start hooks skip Slipway only for the exact text of a record without `nics`.

    Any other spelling merely costs them a call, and a skipped port has no exception.
    """

    closed: bool
    nics: dict[str, PortPolicy] = {}


def read_policies(
    definition: Vm | ContainerConfig, nics: Sequence[NicTags]
) -> dict[str, PortPolicy]:
    """Return the policy of each NIC, by MAC address. A damaged record grants nothing."""
    try:
        record = read_record(definition, PORTS_RECORD, _Record)
    except DamagedRecordError:
        record = _Record(closed=True)
    if record:
        return {nic.mac: record.nics.get(nic.mac, _get_default(nic)) for nic in nics}
    guard: Guard = "router" if len(nics) > 1 else "on"
    return {
        nic.mac: PortPolicy(trunks=ANY if nic.is_trunk or not nic.has_vlan else "", guard=guard)
        for nic in nics
    }


def with_policies(
    definition: Definition, nics: Sequence[NicTags], policies: Mapping[str, PortPolicy]
) -> Definition:
    """Record the policies, unless the definition implies them. Other NICs get no exception."""
    wanted = {nic.mac: policies.get(nic.mac, _get_default(nic)) for nic in nics}
    own = {nic.mac: wanted[nic.mac] for nic in nics if wanted[nic.mac] != _get_default(nic)}
    is_implied = read_policies(definition, nics) == wanted
    if is_implied and not read_record(definition, PORTS_RECORD, _Record):
        return definition
    return with_record(definition, PORTS_RECORD, _Record(closed=True, nics=own))


def check_shared_macs(policies: Iterable[tuple[str, PortPolicy]]) -> None:
    """Raise SlipwayError if one NIC would gain or lose an exception through another one's MAC."""
    seen: dict[str, PortPolicy] = {}
    for mac, policy in policies:
        if mac and seen.setdefault(mac, policy) != policy:
            raise SlipwayError(
                f"two NICs with the MAC address {mac} cannot differ in their trunks or guard",
                hint="Give each NIC its own MAC address.",
                code=ErrorCode.CONFLICT,
                field="mac",
            )


def without_exceptions(definition: Definition) -> Definition:
    """Return the definition of a new guest."""
    return with_record(definition, PORTS_RECORD, _Record(closed=True))


def _get_default(nic: NicTags) -> PortPolicy:
    """The bridge limits a trunk that an administrator has written into the definition."""
    return PortPolicy(trunks=ANY if nic.is_trunk else "")
