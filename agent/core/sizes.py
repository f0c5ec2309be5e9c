"""Parses and formats sizes. The units that users write are powers of 1024."""

from __future__ import annotations

import math
import re
from fractions import Fraction

from agent.core.errors import ContainerError

SIZE_PATTERN = re.compile(r"(\d{1,30}(?:\.\d{1,30})?)\s*([KMGT])i?B?", re.IGNORECASE)
DECIMAL = r"[0-9]{1,16}(?:\.[0-9]{1,16})?"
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


def parse_proxmox_size(text: str) -> int | None:
    """Parse Proxmox VE's form, such as 6G or a number of bytes. Returns None for another text."""
    match = re.fullmatch(f"({DECIMAL})(?:([KMGT])(?:iB)?)?", text)
    return count_bytes(match[1], match[2] or "") if match else None


def format_bytes(size: int) -> str:
    """Format a size in GiB or MiB."""
    return f"{size / 2**30:.1f} GiB" if size >= 2**30 else f"{size / 2**20:.1f} MiB"


def format_binary_size(size_bytes: int) -> str:
    """Format a size in binary units with three significant digits, such as "1.82 TiB"."""
    size = float(size_bytes)
    for unit in ("B", "KiB", "MiB", "GiB"):
        if size < 1024:
            # The format "g" would use an exponent for four digits.
            return f"{size:.3g} {unit}" if size < 999.5 else f"{size:.0f} {unit}"
        size /= 1024
    return f"{size:.3g} TiB"


def format_megabytes(size: int) -> str:
    """Format a number of bytes as decimal megabytes, or exactly if it is small."""
    return f"{size / 1e6:.1f} MB" if size >= 100_000 else f"{size} bytes"
