"""The state of ZFS pools, md arrays and btrfs file systems.

`agent.node.disk.sets` identifies missing disks, but runs several programs for btrfs and ZFS. This
module is cheaper: sysfs has a file for each btrfs device, and ZFS reports a summary.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from agent.core.command import run
from agent.health.isolation import collecting_failures, isolated, report_failures
from agent.health.model import Health, Pool
from agent.node.disk.model import EXPENDABLE, DiskSet
from agent.node.disk.sets import ZFS_GOOD, md_attribute, md_disks, md_set, zfs_disks

ZPOOL = ("zpool", "status", "-j", "--json-int")
SECONDS = 30
ROOT = Path("/")


def read(_before: Health, _now: float, root: Path = ROOT) -> tuple[Pool, ...]:
    """Return all active pools. A pool that cannot be read keeps its last state."""
    result: list[Pool] = []
    for kind, reader in (("md", of_md), ("btrfs", of_btrfs), ("zfs", _read_zfs)):
        pools: dict[str, Pool] = {}
        with collecting_failures() as failures, isolated(f"the {kind} pools"):
            pools = {pool.path: pool for pool in reader(root)}
        if failures:
            report_failures(failures)
            pools = {pool.path: pool for pool in _before.pools if pool.kind == kind} | pools
        result += pools.values()
    return tuple(result)


def _read_zfs(root: Path) -> Iterator[Pool]:
    if (root / "proc/spl/kstat/zfs").is_dir():
        yield from of_zfs(json.loads(run(ZPOOL, timeout=SECONDS).stdout or "{}"))


def of_zfs(told: dict[str, Any]) -> Iterator[Pool]:
    """Parse the JSON output of `zpool status`."""
    for name, pool in told.get("pools", {}).items():
        with isolated(f"the zfs pool {name}"):
            yield _zfs_pool(name, pool)


def _zfs_pool(name: str, pool: Mapping[str, Any]) -> Pool:
    scan, disks = pool.get("scan_stats", {}), list(zfs_disks(pool))
    bad = [(role, disk) for role, disk in disks if disk["state"] not in ZFS_GOOD]
    state = "" if pool["state"] == "ONLINE" else pool["state"].lower()
    return Pool(
        kind="zfs",
        name=name,
        path=name,
        # A pool may stay ONLINE when a disk of its log has failed.
        state=state or ("degraded" if any(role not in EXPENDABLE for role, _ in bad) else ""),
        # Count only leaf devices, because their parent vdevs repeat the same errors.
        errors=int(pool.get("error_count", 0)) + sum(_errors(disk) for _, disk in disks),
        read_through=float(scan["end_time"]) if scan.get("state") == "FINISHED" else None,
        faulted=tuple(
            f"{disk.get('was', disk['name'])} ({EXPENDABLE[role]})"
            for role, disk in bad
            if role in EXPENDABLE
        ),
    )


def _errors(disk: Mapping[str, Any]) -> int:
    return sum(int(disk.get(f"{kind}_errors", 0)) for kind in ("read", "write", "checksum"))


def of_md(root: Path = ROOT) -> Iterator[Pool]:
    """Read the md arrays from sysfs."""
    for folder in sorted((root / "sys/block").glob("md*/md")):
        with isolated(f"the md array {folder.parent.name}"):
            if group := md_set(folder, {}):
                yield _md_pool(folder, group)


def _md_pool(folder: Path, group: DiskSet) -> Pool:
    state = ""
    # RAID 0 and linear arrays do not mark the disk that they have lost.
    if md_attribute(folder, "array_state") == "broken":
        state = "broken"
    elif group.lost:
        copying = md_attribute(folder, "sync_action") == "recover"
        state = "degraded, and copying to a new disk" if copying else "degraded"
    faulted = () if state else (path for path, _, flags in md_disks(folder) if "faulty" in flags)
    name = folder.parent.name
    return Pool(kind="md", name=name, path=group.name, state=state, faulted=tuple(faulted))


def of_btrfs(root: Path = ROOT) -> Iterator[Pool]:
    """Read the mounted btrfs file systems from sysfs, and their last scrub from btrfs-progs."""
    for folder in sorted((root / "sys/fs/btrfs").glob("*-*")):
        with isolated(f"the btrfs pool {folder.name}"):
            yield _btrfs_pool(folder, root / f"var/lib/btrfs/scrub.status.{folder.name}")


def _btrfs_pool(folder: Path, scrub: Path) -> Pool:
    devices = sorted((folder / "devinfo").iterdir())
    missing = [device for device in devices if int((device / "missing").read_text())]
    # btrfs does not notice a disk that is removed while in use, but its symlink dangles.
    missing += [link for link in (folder / "devices").glob("*") if not link.exists()]
    rows = [line.split() for each in devices for line in _lines(each / "error_stats")]
    return Pool(
        kind="btrfs",
        name=(folder / "label").read_text(errors="replace").strip() or folder.name,
        path=folder.name,
        state="degraded" if missing else "",
        errors=sum(int(row[1]) for row in rows if len(row) == 2),
        read_through=scrub.stat().st_mtime if scrub.exists() else None,
    )


def _lines(path: Path) -> list[str]:
    return path.read_text().splitlines()
