"""LVM thin pools: their usage, and their automatic extension while the group has free space.

A thin volume reports its virtual size, so its file system cannot tell when the pool is full.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from agent.core.process import run
from agent.storage.mounts import TABLE, read_mount_sources

# The profile in /etc/lvm/profile that sets the threshold at which dmeventd extends a pool.
PROFILE = "slipway"
AUTOEXTEND_PERCENT = 20
# Above the profile's threshold, lvcreate refuses every new thin volume and snapshot.
IGNORE_THRESHOLD = ("--config", "activation/thin_pool_autoextend_threshold=100")
MAPPER = "/dev/mapper/"
FIELDS = (
    "lv_dm_path,lv_name,vg_name,pool_lv,lv_size,data_percent,lv_metadata_size,metadata_percent,"
    "vg_free"
)


@dataclass(frozen=True)
class ThinUsage:
    """A thin pool's data and metadata usage in bytes. Guests stop when either is full."""

    data: int
    data_used: int
    metadata: int
    metadata_used: int
    group_free: int = 0

    @property
    def growth(self) -> int:
        """The bytes by which the pool can grow automatically. LVM takes only whole steps."""
        size = self.data
        while (larger := size + size * AUTOEXTEND_PERCENT // 100) > size:
            if larger > self.data + self.group_free:
                break
            size = larger
        return size - self.data


def read_mounted_pool_usage(table: Path = TABLE) -> dict[Path, ThinUsage]:
    """Return the usage of the pool behind each mounted thin volume, by mount point."""
    mapped = {
        path: name for path, name in read_mount_sources(table).items() if name.startswith(MAPPER)
    }
    if not mapped:
        return {}
    volumes = _list_volumes()
    return {
        path: found for path, name in mapped.items() if (found := parse_pool_usage(volumes, name))
    }


def read_pool_usage(group: str, pool: str) -> ThinUsage:
    """Return a thin pool's usage. Raises CommandFailed."""
    return _parse_usage(_list_volumes(f"{group}/{pool}")[0])


def read_pool_of(device: str) -> tuple[int, ThinUsage | None]:
    """Return a logical volume's size, and the usage of its thin pool. Raises CommandFailed."""
    volumes = _list_volumes()
    size = next((int(one["lv_size"]) for one in volumes if one["lv_dm_path"] == device), 0)
    return size, parse_pool_usage(volumes, device)


def _list_volumes(*names: str) -> list[dict[str, Any]]:
    options = ["--reportformat", "json", "--units", "b", "--nosuffix", "--options", FIELDS]
    report = json.loads(run(["lvs", *options, *names]).stdout)["report"][0]
    return list(report["lv"])


def parse_pool_usage(volumes: list[dict[str, Any]], device: str) -> ThinUsage | None:
    """Compute the usage of the pool behind a device from the `lvs` report."""
    volume = next((one for one in volumes if one["lv_dm_path"] == device), None)
    if volume is None or not volume["pool_lv"]:
        return None
    where = (volume["vg_name"], volume["pool_lv"])
    return _parse_usage(next(one for one in volumes if (one["vg_name"], one["lv_name"]) == where))


def _parse_usage(pool: dict[str, Any]) -> ThinUsage:
    data, metadata = int(pool["lv_size"]), int(pool["lv_metadata_size"])
    return ThinUsage(
        data=data,
        group_free=int(pool.get("vg_free", 0)),
        data_used=round(data * float(pool["data_percent"]) / 100),
        metadata=metadata,
        metadata_used=round(metadata * float(pool["metadata_percent"]) / 100),
    )


def has_autoextend(group: str, pool: str) -> bool:
    """Return whether the pool is extended automatically. Raises CommandFailed."""
    argv = ["lvs", "--noheadings", "--options", "lv_profile", f"{group}/{pool}"]
    return run(argv).stdout.strip() == PROFILE


def enable_autoextend(group: str, pool: str) -> None:
    """Enable automatic extension of the pool. Raises CommandFailed."""
    run(["lvchange", "--metadataprofile", PROFILE, f"{group}/{pool}"])
