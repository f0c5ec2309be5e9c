"""The disk layouts that `try --layout` and the integration tests install."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class DiskLayout:
    """A disk layout.

    Attributes:
        disks: The names of the virtio disks for the root file system.
        disk_setup: The answer's [disk-setup] table, without the selection of those disks.
        data: The names of the disks for extra pools.
    """

    disks: tuple[str, ...]
    disk_setup: dict[str, Any]
    data: tuple[str, ...] = ()

    @property
    def pools(self) -> list[dict[str, Any]]:
        """The answer's tables for the extra pools."""
        return list(self.disk_setup.get("data", ()))


# Enough disk names for the largest layout.
DISK_NAMES = ("vda", "vdb", "vdc", "vdd", "vde")


def _names(count: int) -> tuple[str, ...]:
    return DISK_NAMES[:count]


def _zfs(raid: str, count: int) -> DiskLayout:
    return DiskLayout(_names(count), {"filesystem": "zfs", "zfs": {"raid": raid}})


def _btrfs(raid: str, count: int) -> DiskLayout:
    return DiskLayout(_names(count), {"filesystem": "btrfs", "btrfs": {"raid": raid}})


EXTRA_POOLS = [
    {"name": "tank", "layout": "zfs", "disk-list": ["vdb"], "zfs": {"raid": "raid0"}},
    {"name": "fast", "layout": "lvm-thin", "disk-list": ["vdc"]},
    {"name": "bulk", "layout": "btrfs", "disk-list": ["vdd"], "btrfs": {"raid": "raid0"}},
]
# Each RAID level uses its minimum number of disks. The md mirror is small, because md synchronizes
# unused space too.
LAYOUTS = {
    "lvm-ext4": DiskLayout(_names(1), {"filesystem": "ext4"}),
    "lvm-xfs": DiskLayout(_names(1), {"filesystem": "xfs"}),
    "md-raid1": DiskLayout(
        _names(2), {"filesystem": "ext4", "lvm": {"raid": "raid1", "hdsize": 16}}
    ),
    "zfs-raid0": _zfs("raid0", 1),
    "zfs-raid1": _zfs("raid1", 2),
    "zfs-raid10": _zfs("raid10", 4),
    "zfs-raidz1": _zfs("raidz-1", 3),
    "zfs-raidz2": _zfs("raidz-2", 4),
    "zfs-raidz3": _zfs("raidz-3", 5),
    "btrfs-raid0": _btrfs("raid0", 1),
    "btrfs-raid1": _btrfs("raid1", 2),
    "btrfs-raid10": _btrfs("raid10", 4),
    "data-pools": DiskLayout(
        _names(1), {"filesystem": "ext4", "data": EXTRA_POOLS}, ("vdb", "vdc", "vdd")
    ),
}
# A common layout of home clusters: every node has a ZFS pool for guests.
HOME_CLUSTER_LAYOUT = DiskLayout(
    _names(1), {"filesystem": "ext4", "data": EXTRA_POOLS[:1]}, ("vdb",)
)
# The layouts that survive the loss of a disk.
REDUNDANT_LAYOUTS = tuple(name for name in LAYOUTS if "raid" in name and not name.endswith("raid0"))
