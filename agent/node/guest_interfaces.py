"""Tells the interfaces of guest networks from the node's own."""

from __future__ import annotations

import json

from agent.core.process import run

# The interfaces of guest networks are created in this device group, and no others are changed.
GROUP = 21324
# libvirt and LXC give these names to the node's ends of guests' NICs.
PORT_PREFIXES = ("vnet", "veth")
NAT_PREFIXES = ("lxcbr", "virbr")
# The bridges behind the node's NAT, as nftables matches them after "iif" or "oif".
NAT_INTERFACES = ('name "lxcbr0"', 'name "virbr*"', f"group {GROUP}")


def list_own_addresses() -> set[str]:
    """Return the node's addresses outside its guests' networks. Raises CommandFailed."""
    argv = ["ip", "-json", "address", "show", "group", "default", "scope", "global"]
    links = json.loads(run(argv).stdout)
    own = (x for x in links if not x.get("ifname", "").startswith(NAT_PREFIXES))
    found = (x for link in own for x in link.get("addr_info", ()) if x)
    return {x["local"] for x in found if not x.get("temporary")}
