"""SBAT, the generation numbers by which Secure Boot revokes old versions of shim and GRUB.

A newer shim raises the lowest accepted generations in the firmware's NVRAM, and they never go down
again. A loader with a lower generation than the one on the ESP might therefore not boot.
"""

from __future__ import annotations

import re

# The .sbat section is CSV text: component, generation, and descriptive fields.
SECTION = re.compile(rb"sbat,1,SBAT Version,[^\0]*")
ENTRY = re.compile(rb"^([\w.-]+),(\d+),", re.MULTILINE)


def read_generations(loader: bytes) -> dict[bytes, int]:
    """Return the generation of each component of a loader; empty for any other file."""
    section = SECTION.search(loader)
    return {name: int(number) for name, number in ENTRY.findall(section[0])} if section else {}


def is_downgrade(present: bytes, wanted: bytes) -> bool:
    """Whether the wanted loader has a lower generation of a component than the present one."""
    before = read_generations(present)
    return any(number < before.get(name, 0) for name, number in read_generations(wanted).items())
