"""Sizes as users write them. Units are powers of 1024."""

from __future__ import annotations

import math
import re
from fractions import Fraction

from agent.core.errors import ContainerError

SIZE_PATTERN = re.compile(r"(\d{1,30}(?:\.\d{1,30})?)\s*([KMGT])i?B?", re.IGNORECASE)
SIZE_UNITS = {"K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40}


def count_bytes(number: str, unit: str) -> int:
    """Return the bytes of a decimal number of units, rounded up. The empty unit is the byte."""
    return math.ceil(Fraction(number) * (SIZE_UNITS[unit] if unit else 1))


def parse_size(text: str, smallest: int) -> int:
    """Parse a size such as 512M or 1.5G (powers of 1024) into bytes. Raises ContainerError."""
    match = SIZE_PATTERN.fullmatch(text.strip())
    if not match:
        raise ContainerError(f"invalid size: {text!r}", hint="write it like 512M or 1.5G")
    size = count_bytes(match[1], match[2].upper())
    if not smallest <= size < 1 << 60:
        raise ContainerError(f"{text} is too {'small' if size < smallest else 'large'}")
    # LVM counts in sectors.
    return size // 512 * 512
