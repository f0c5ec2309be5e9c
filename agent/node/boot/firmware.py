"""Pure functions for the UEFI boot entries that efibootmgr lists."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

CURRENT = re.compile(r"^BootCurrent: (\w{4})$", re.MULTILINE)
ORDER = re.compile(r"^BootOrder: ([\w,]+)$", re.MULTILINE)
# Matches the entries that boot a node, and captures the number and the partition GUID.
NODE_ENTRY = re.compile(r"(?im)^Boot(\w{4}).*\tHD\(\d+,GPT,([\da-f-]{36}),.*\\EFI\\slipway\\")


@dataclass(frozen=True)
class BootEntries:
    """The firmware's boot entries.

    Attributes:
        current: The entry that the server booted from; empty if that entry does not exist.
        order: The boot order.
        nodes: The partition GUID of each entry that boots a Slipway node.
    """

    current: str
    order: tuple[str, ...]
    nodes: Mapping[str, str]


def parse_boot_entries(listed: str) -> BootEntries:
    """Parse the output of `efibootmgr`."""
    current, order = CURRENT.search(listed), ORDER.search(listed)
    is_there = current and re.search(rf"^Boot{current[1]}[* ]", listed, re.MULTILINE)
    return BootEntries(
        current[1] if current and is_there else "",
        tuple(order[1].split(",")) if order else (),
        {number: guid.lower() for number, guid in NODE_ENTRY.findall(listed)},
    )


def select_outdated_entries(
    entries: BootEntries, partitions: Mapping[str, str], esp: str
) -> list[str]:
    """Return the Slipway entries that a new entry for this ESP replaces: those for the same ESP and
    those for missing ESPs. `partitions` maps GUIDs to devices.
    """
    return [number for number, guid in entries.nodes.items() if partitions.get(guid) in (None, esp)]


def order_current_first(entries: BootEntries) -> tuple[str, ...]:
    """Return the boot order with the current entry first."""
    others = (number for number in entries.order if number != entries.current)
    return (entries.current, *others) if entries.current else entries.order
