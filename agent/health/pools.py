"""Pools of disks: ZFS, md and btrfs.

Which disk is missing, `agent.node.disk.sets` says. Of btrfs and ZFS that takes programs, which this
does without: the kernel has a file for each disk of a btrfs, and ZFS sums its disks up itself.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from agent.core.command import run
from agent.health.model import Health, Pool
from agent.node.disk.sets import leaves, md_sets

ZPOOL = ("zpool", "status", "-j", "--json-int")
SECONDS = 30
ROOT = Path("/")


def read(_before: Health, _now: float, root: Path = ROOT) -> tuple[Pool, ...]:
    """All that are in use."""
    found = [*of_md(root), *of_btrfs(root)]
    if (root / "proc/spl/kstat/zfs").is_dir():
        found += of_zfs(json.loads(run(ZPOOL, timeout=SECONDS).stdout))
    return tuple(found)


def of_zfs(told: dict[str, Any]) -> Iterator[Pool]:
    """From `zpool status`."""
    for name, pool in told["pools"].items():
        scan = pool.get("scan_stats", {})
        done = scan.get("state") == "FINISHED"
        yield Pool(
            kind="zfs",
            name=name,
            path=name,
            state="" if pool["state"] == "ONLINE" else pool["state"].lower(),
            # What is above the disks counts the same errors again.
            errors=int(pool.get("error_count", 0)) + sum(map(_errors, leaves(pool["vdevs"]))),
            read_through=float(scan["end_time"]) if done else None,
        )


def _errors(disk: Mapping[str, Any]) -> int:
    return sum(int(disk.get(f"{kind}_errors", 0)) for kind in ("read", "write", "checksum"))


def of_md(root: Path = ROOT) -> Iterator[Pool]:
    """From the kernel's files."""
    block = root / "sys/block"
    for group in md_sets({}, block):
        name, state = Path(group.name).name, ""
        if group.lost:
            doing = (block / name / "md/sync_action").read_text().strip()
            state = "degraded, and copying to a new disk" if doing == "recover" else "degraded"
        yield Pool(kind="md", name=name, path=group.name, state=state)


def of_btrfs(root: Path = ROOT) -> Iterator[Pool]:
    """From the kernel's files: what is mounted. btrfs-progs notes when all was read."""
    for folder in sorted((root / "sys/fs/btrfs").glob("*-*")):
        devices = sorted((folder / "devinfo").iterdir())
        gone = [device for device in devices if int((device / "missing").read_text())]
        # Of one that is pulled while in use btrfs knows nothing, and keeps a link to nowhere.
        gone += [link for link in (folder / "devices").glob("*") if not link.exists()]
        rows = [line.split() for each in devices for line in _lines(each / "error_stats")]
        scrub = root / f"var/lib/btrfs/scrub.status.{folder.name}"
        yield Pool(
            kind="btrfs",
            name=(folder / "label").read_text().strip() or folder.name,
            path=folder.name,
            state="degraded" if gone else "",
            errors=sum(int(row[1]) for row in rows if len(row) == 2),
            read_through=scrub.stat().st_mtime if scrub.exists() else None,
        )


def _lines(path: Path) -> list[str]:
    return path.read_text().splitlines()
