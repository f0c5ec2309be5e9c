"""Reads this node's network interfaces."""

from __future__ import annotations

import json
from dataclasses import dataclass
from ipaddress import IPv4Interface

from agent.core.process import run
from agent.node.guest_interfaces import GROUP


@dataclass(frozen=True)
class Link:
    """A network interface.

    Attributes:
        kind: The kernel's name for its type, such as "bridge"; empty for a physical NIC.
        master: The bridge or bond of which it is a port.
        is_owned: Whether Slipway has created it for a guest network.
    """

    kind: str = ""
    master: str = ""
    mtu: int = 1500
    is_up: bool = True
    is_owned: bool = False
    addresses: tuple[IPv4Interface, ...] = ()


def read_links() -> dict[str, Link]:
    """Return the interfaces by name. Raises CommandFailed."""
    output = run(["ip", "-json", "-details", "-Numeric", "address", "show"]).stdout
    return {
        each["ifname"]: Link(
            kind=each.get("linkinfo", {}).get("info_kind", ""),
            master=each.get("master", ""),
            mtu=each["mtu"],
            is_up="UP" in each["flags"],
            is_owned=each.get("group") == str(GROUP),
            addresses=tuple(
                IPv4Interface((x["local"], x["prefixlen"]))
                for x in each.get("addr_info", ())
                if ":" not in x.get("local", ":")
            ),
        )
        for each in json.loads(output)
    }
