"""Facts about the host that runs this process."""

from __future__ import annotations

import os


def read_ram_bytes() -> int:
    """Return the size of the RAM."""
    return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
