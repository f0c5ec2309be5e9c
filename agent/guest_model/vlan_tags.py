"""A VLAN tag on a bridge that is not VLAN-aware. Pure.

The NIC is connected to a guest network for that VLAN, whose name records the bridge and the tag.
"""

from __future__ import annotations

import re


def name_tag_network(bridge: str, vlan: int) -> str:
    """Return the name of the network that stands for a tag."""
    return f"t{vlan}--{bridge}"


def split_tag(bridge: str, vlan: int) -> tuple[str, int]:
    """Return a NIC's bridge and VLAN as the user gave them, from those in its definition."""
    found = re.fullmatch(r"t([1-9][0-9]{0,3})--(.+)", bridge)
    return (found[2], int(found[1])) if found and not vlan else (bridge, vlan)
