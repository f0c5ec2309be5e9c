"""Warnings about layouts that work, but waste disks or protect less than their level suggests."""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence

from installer.answers.disks import DiskLayout
from installer.inventory.model import Disk
from installer.plan.storage.layout import StorageLayout
from installer.plan.storage.zfs import group_into_vdevs

GIB = 2**30
# zpoolconcepts(7) recommends 3 to 9 disks; up to this width is common practice.
MAX_ADVISED_RAIDZ_WIDTH = 16
MAX_ADVISED_MIRROR_WIDTH = 4
# Disks of one nominal size differ by less than this.
MAX_UNUSED_PERCENT = 10
NVME_NAMESPACE = re.compile(r"(nvme\d+)n\d+")


def collect_layout_warnings(
    table: DiskLayout, disks: Sequence[Disk], layout: StorageLayout, where: str
) -> Iterator[str]:
    """Yield the warnings about one pool. `where` is the name of its table in the answer file."""
    groups: list[Sequence[Disk]] = [disks]
    if table.zfs:
        groups = [
            x for _, x in group_into_vdevs(table.zfs.raid, disks, where, table.zfs.vdev_width)
        ]
    warnings = (
        *_check_width(table, len(groups[0])),
        *_check_unused_space(table, disks, layout),
        *(text for group in groups for text in _check_shared_drives(table, group)),
    )
    return (f"{where}: {warning}" for warning in warnings)


def _check_width(table: DiskLayout, width: int) -> Iterator[str]:
    if table.raid and table.raid.startswith("raidz") and width > MAX_ADVISED_RAIDZ_WIDTH:
        yield (
            f"a {table.raid} vdev of {width} disks resilvers slowly and cannot be split later; "
            f"set zfs.vdev-width to {MAX_ADVISED_RAIDZ_WIDTH} or less to get several vdevs"
        )
    # The raid1 of btrfs keeps two copies however many disks it has.
    if table.raid == "raid1" and not table.btrfs and width > MAX_ADVISED_MIRROR_WIDTH:
        yield f"a raid1 of {width} disks keeps {width} copies and has the capacity of one disk"
    if table.raid == "raid10" and table.zfs and width > MAX_ADVISED_MIRROR_WIDTH:
        yield (
            f"each mirror of {width} disks keeps {width} copies and has the capacity of one disk; "
            "with raid10, zfs.vdev-width is the number of disks in each mirror"
        )


def _check_unused_space(
    table: DiskLayout, disks: Sequence[Disk], layout: StorageLayout
) -> Iterator[str]:
    options = table.zfs or table.btrfs or table.lvm
    if options and options.hdsize:
        return
    largest = max(disks, key=lambda disk: disk.size_bytes)
    used = {
        disk.path: (layout.partitions[disk.path][-1].last_sector + 1) * disk.logical_sector_bytes
        for disk in disks
    }
    for disk in disks:
        if (unused := _percent_unused(disk, used[disk.path])) > MAX_UNUSED_PERCENT:
            yield (
                f"{unused} % of {disk.path} stays unused, because the first disk's size limits all "
                f"disks; to use whole disks, set {table.option_table}.hdsize = "
                f"{math.ceil(largest.size_bytes / GIB)}"
            )
    others = sum(used.values()) - used[largest.path]
    if table.btrfs and table.raid == "raid1" and used[largest.path] > others:
        if (unused := _percent_unused(largest, others)) > MAX_UNUSED_PERCENT:
            yield (
                f"{unused} % of {largest.path} cannot be used, because the other disks are too "
                "small for the second copy"
            )


def _percent_unused(disk: Disk, used_bytes: int) -> int:
    return round(100 * (1 - used_bytes / disk.size_bytes))


def _check_shared_drives(table: DiskLayout, group: Sequence[Disk]) -> Iterator[str]:
    if table.raid in (None, "raid0"):
        return
    by_drive = defaultdict(list)
    for disk in group:
        by_drive[_identify_drive(disk)].append(disk.path)
    for paths in by_drive.values():
        if len(paths) > 1:
            yield (
                f"{' and '.join(paths)} are namespaces or volumes of the same drive and fail "
                f"together, so {table.raid} does not protect against the loss of that drive"
            )


def _identify_drive(disk: Disk) -> tuple[str, ...]:
    """Return what all namespaces of one physical drive have in common."""
    if disk.serial:
        return disk.model, disk.serial
    namespace = NVME_NAMESPACE.fullmatch(disk.name)
    return (namespace[1] if namespace else disk.path,)
