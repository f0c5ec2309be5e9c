"""Sizes of disks as clients write them. Invalid text raises ApiError for the parameter `name`."""

from __future__ import annotations

import re

from agent.api.errors import invalid
from agent.core.sizes import DECIMAL, SIZE_UNITS, count_bytes, parse_proxmox_size

UNITS = {**dict(reversed(SIZE_UNITS.items())), "": 1}


def parse_size(name: str, text: str) -> int:
    """Return the bytes of a size such as 6G or 1.5T. A size without a unit is in bytes."""
    if (size := parse_proxmox_size(text)) is not None:
        return size
    raise invalid(name, "expected a size such as 512M or 8G")


def parse_new_size(name: str, text: str) -> tuple[int, bool]:
    """Return the bytes of a size such as 6G or +1G, and whether they are to be added."""
    return parse_size(name, text.removeprefix("+")), text.startswith("+")


def parse_allocation(text: str) -> tuple[str, int] | None:
    """Return the storage and bytes of STORAGE:GIBIBYTES, or None if the text has another form."""
    match = re.fullmatch(f"([^:/]+):({DECIMAL})", text)
    if match is None:
        return None
    return match[1], count_bytes(match[2], "K") * UNITS["M"]


def format_size(size: int) -> str:
    """Write a number of bytes exactly, in the largest unit that divides it."""
    return next(f"{size // x}{unit}" for unit, x in UNITS.items() if size % x == 0) if size else "0"
