"""Sizes of disks as clients write them. Invalid text raises ApiError for the parameter `name`."""

from __future__ import annotations

import math
import re
from fractions import Fraction

from agent.api.errors import invalid

UNITS = {"T": 1 << 40, "G": 1 << 30, "M": 1 << 20, "K": 1 << 10, "": 1}
DECIMAL = r"[0-9]{1,16}(?:\.[0-9]{1,16})?"


def parse_size(name: str, text: str) -> int:
    """Return the bytes of a size such as 6G or 1.5T. A size without a unit is in bytes."""
    if match := re.fullmatch(f"({DECIMAL})(?:([KMGT])(?:iB)?)?", text):
        return math.ceil(Fraction(match[1]) * UNITS[match[2] or ""])
    raise invalid(name, "expected a size such as 512M or 8G")


def parse_new_size(name: str, text: str) -> tuple[int, bool]:
    """Return the bytes of a size such as 6G or +1G, and whether they are to be added."""
    return parse_size(name, text.removeprefix("+")), text.startswith("+")


def parse_allocation(text: str) -> tuple[str, int] | None:
    """Return the storage and bytes of STORAGE:GIBIBYTES, or None if the text has another form."""
    match = re.fullmatch(f"([^:/]+):({DECIMAL})", text)
    if match is None:
        return None
    return match[1], math.ceil(Fraction(match[2]) * 1024) * UNITS["M"]


def format_size(size: int) -> str:
    """Write a number of bytes exactly, in the largest unit that divides it."""
    return next(f"{size // x}{unit}" for unit, x in UNITS.items() if size % x == 0) if size else "0"
