"""Keeps filtered guests away from bridges whose traffic nftables does not see."""

from __future__ import annotations

from agent.configuration import read_section
from agent.core.errors import ErrorCode, SlipwayError
from agent.network.firewall.section import SECTION
from agent.node.ovs import query as ovs


def check_filterable(guest: str, bridge: str) -> None:
    """Raise SlipwayError if the guest's firewall would not work on this bridge of this node."""
    if bridge in ovs.list_bridges() and guest in read_section(SECTION).filtered_guests:
        raise SlipwayError(
            f"the firewall of {guest} does not work on the Open vSwitch bridge {bridge}",
            hint=f"Use a Linux bridge, or run: slipway firewall guest {guest} --no-enabled",
            code=ErrorCode.CONFLICT,
        )
