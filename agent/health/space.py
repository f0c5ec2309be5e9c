"""Space of the node itself. Storages for guests tell their own."""

from __future__ import annotations

import os
from collections.abc import Sequence

from agent.health.isolation import isolated
from agent.health.model import Health, Space

# Where a node writes by itself. Those on one file system are told once.
PLACES = ("/", "/var", "/var/log", "/home", "/srv")


def read(_before: Health, _now: float, places: Sequence[str] = PLACES) -> tuple[Space, ...]:
    """Each file system by its uppermost place."""
    found: dict[int, Space] = {}
    for place in filter(os.path.isdir, places):
        with isolated(f"the file system {place}"):
            about = os.statvfs(place)
            size = about.f_blocks * about.f_frsize
            used = size - about.f_bfree * about.f_frsize
            # What root alone may fill counts as used, as with df.
            usable = used + about.f_bavail * about.f_frsize
            found.setdefault(os.stat(place).st_dev, Space(path=place, used=used, size=usable))
    return tuple(found.values())
