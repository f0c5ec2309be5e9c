"""Usage of the node's own file systems. Guest storages report theirs separately."""

from __future__ import annotations

import os
from collections.abc import Sequence

from agent.monitoring.health.isolation import isolate_failure
from agent.monitoring.health.model import FileSystemUsage, HealthReport

# Directories that the system writes to. Each file system is reported once.
MONITORED_PATHS = ("/", "/var", "/var/log", "/home", "/srv")


def read_usage(
    _before: HealthReport, _now: float, places: Sequence[str] = MONITORED_PATHS
) -> tuple[FileSystemUsage, ...]:
    """Return the usage of each file system, under the first of `places` that is on it."""
    by_device: dict[int, FileSystemUsage] = {}
    for path in filter(os.path.isdir, places):
        with isolate_failure(f"the file system {path}"):
            stats = os.statvfs(path)
            size = stats.f_blocks * stats.f_frsize
            used = size - stats.f_bfree * stats.f_frsize
            # Blocks reserved for root are not counted as available, as in df.
            usable = used + stats.f_bavail * stats.f_frsize
            by_device.setdefault(
                os.stat(path).st_dev, FileSystemUsage(path=path, used=used, size=usable)
            )
    return tuple(by_device.values())
