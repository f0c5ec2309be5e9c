"""The state of ZFS pools, md arrays and btrfs file systems.

`agent.node.disk.arrays` identifies missing disks, but runs several programs for btrfs and ZFS. This
module is cheaper: sysfs has a file for each btrfs device, and ZFS reports a summary.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from agent.core.process import run
from agent.monitoring.health.isolation import collect_failures, isolate_failure, report_failures
from agent.monitoring.health.model import PARTLY_MIRRORED, HealthReport, PoolHealth
from agent.node.disk.arrays import (
    ZFS_HEALTHY_STATES,
    md_attribute,
    md_disks,
    read_md_array,
    zfs_disks,
)
from agent.node.disk.model import EXPENDABLE_ROLES, DiskArray

ZPOOL_STATUS_COMMAND = ("zpool", "status", "-j", "--json-int")
ZPOOL_TIMEOUT = 30
ROOT = Path("/")


def read_pools(_before: HealthReport, _now: float, root: Path = ROOT) -> tuple[PoolHealth, ...]:
    """Return all active pools. A pool that cannot be read keeps its last state."""
    result: list[PoolHealth] = []
    for kind, reader in (("md", read_md_arrays), ("btrfs", read_btrfs_pools), ("zfs", _read_zfs)):
        pools: dict[str, PoolHealth] = {}
        with collect_failures() as failures, isolate_failure(f"the {kind} pools"):
            pools = {pool.path: pool for pool in reader(root)}
        if failures:
            report_failures(failures)
            pools = {pool.path: pool for pool in _before.pools if pool.kind == kind} | pools
        result += pools.values()
    return tuple(result)


def _read_zfs(root: Path) -> Iterator[PoolHealth]:
    if (root / "proc/spl/kstat/zfs").is_dir():
        yield from parse_zfs_pools(
            json.loads(run(ZPOOL_STATUS_COMMAND, timeout=ZPOOL_TIMEOUT).stdout or "{}")
        )


def parse_zfs_pools(document: dict[str, Any]) -> Iterator[PoolHealth]:
    """Parse the JSON output of `zpool status`."""
    for name, pool in document.get("pools", {}).items():
        with isolate_failure(f"the zfs pool {name}"):
            yield _zfs_pool(name, pool)


def _zfs_pool(name: str, pool: Mapping[str, Any]) -> PoolHealth:
    scan, disks = pool.get("scan_stats", {}), list(zfs_disks(pool))
    bad = [(role, disk) for role, disk in disks if disk["state"] not in ZFS_HEALTHY_STATES]
    state = "" if pool["state"] == "ONLINE" else pool["state"].lower()
    return PoolHealth(
        kind="zfs",
        name=name,
        path=name,
        # A pool may stay ONLINE when a disk of its log has failed.
        state=state or ("degraded" if any(role not in EXPENDABLE_ROLES for role, _ in bad) else ""),
        # Count only leaf devices, because their parent vdevs repeat the same errors.
        errors=int(pool.get("error_count", 0)) + sum(_errors(disk) for _, disk in disks),
        read_through=float(scan["end_time"]) if scan.get("state") == "FINISHED" else None,
        faulted=tuple(
            f"{disk.get('was', disk['name'])} ({EXPENDABLE_ROLES[role]})"
            for role, disk in bad
            if role in EXPENDABLE_ROLES
        ),
    )


def _errors(disk: Mapping[str, Any]) -> int:
    return sum(int(disk.get(f"{kind}_errors", 0)) for kind in ("read", "write", "checksum"))


def read_md_arrays(root: Path = ROOT) -> Iterator[PoolHealth]:
    """Read the md arrays from sysfs."""
    for folder in sorted((root / "sys/block").glob("md*/md")):
        with isolate_failure(f"the md array {folder.parent.name}"):
            if group := read_md_array(folder, {}):
                yield _md_pool(folder, group)


def _md_pool(folder: Path, group: DiskArray) -> PoolHealth:
    state = ""
    # RAID 0 and linear arrays do not mark the disk that they have lost.
    if md_attribute(folder, "array_state") == "broken":
        state = "broken"
    elif group.lost:
        copying = md_attribute(folder, "sync_action") == "recover"
        state = "degraded, and copying to a new disk" if copying else "degraded"
    faulted = () if state else (path for path, _, flags in md_disks(folder) if "faulty" in flags)
    name = folder.parent.name
    return PoolHealth(kind="md", name=name, path=group.name, state=state, faulted=tuple(faulted))


def read_btrfs_pools(root: Path = ROOT) -> Iterator[PoolHealth]:
    """Read the mounted btrfs file systems from sysfs, and their last scrub from btrfs-progs."""
    for folder in sorted((root / "sys/fs/btrfs").glob("*-*")):
        with isolate_failure(f"the btrfs pool {folder.name}"):
            yield _btrfs_pool(folder, root / f"var/lib/btrfs/scrub.status.{folder.name}")


def _btrfs_pool(folder: Path, scrub: Path) -> PoolHealth:
    devices = sorted((folder / "devinfo").iterdir())
    missing = [device for device in devices if int((device / "missing").read_text())]
    # btrfs does not notice a disk that is removed while in use, but its symlink dangles.
    missing += [link for link in (folder / "devices").glob("*") if not link.exists()]
    rows = [line.split() for each in devices for line in _read_lines(each / "error_stats")]
    return PoolHealth(
        kind="btrfs",
        name=(folder / "label").read_text(errors="replace").strip() or folder.name,
        path=folder.name,
        state="degraded" if missing else PARTLY_MIRRORED if _is_partly_mirrored(folder) else "",
        errors=sum(int(row[1]) for row in rows if len(row) == 2),
        read_through=scrub.stat().st_mtime if scrub.exists() else None,
    )


def _is_partly_mirrored(folder: Path) -> bool:
    """Chunks that are allocated while a disk is missing stay `single` until they are balanced."""
    return any(any(x.parent.glob("raid1*")) for x in folder.glob("allocation/*/single"))


def _read_lines(path: Path) -> list[str]:
    return path.read_text().splitlines()
