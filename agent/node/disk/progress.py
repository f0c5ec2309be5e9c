"""Read and report the rebuild progress of ZFS, md and btrfs."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.progress import report_output, report_progress
from agent.core.wait import poll_until
from agent.node.disk.arrays import SYS_BLOCK, md_attribute, zfs_disks
from agent.node.disk.model import ArrayMember, DiskArray

POLL_SECONDS = 2.0
DONE_PERCENT = 100.0
# md counts in these sectors, whatever the disk's own sector size.
MD_SECTOR_BYTES = 512
# The values of an array's sync_action while its sync thread runs.
MD_SYNC_ACTIONS = ("resync", "check", "repair", "recover", "reshape")
ZFS_WRITABLE_STATES = ("ONLINE", "DEGRADED")
# ZFS starts a resilver, and detaches the old disk after it, within a few transaction groups.
ZFS_IDLE_SECONDS = 600.0


def report_percentages(percent: Callable[[], float]) -> None:
    """Report the percentage each time it reaches a new whole number, until it is DONE."""
    shown = -1
    while True:
        now = percent()
        if int(now) > shown:
            shown = int(now)
            report_output(f"slipway disk: {shown} % of the data copied")
        if now >= DONE_PERCENT:
            return
        time.sleep(POLL_SECONDS)


def read_zfs_replacement(before: DiskArray, old: ArrayMember, path: str) -> float:
    """Read the progress of a member's replacement by the disk at `path`, in percent.

    Raises SlipwayError if that disk has failed, or if the resilver has ended without completing
    it. In both cases, ZFS keeps both disks attached for ever.
    """
    hint = f"Remove the new disk from the pool: zpool detach {before.name} {path}"

    def read_unless_idle() -> float | None:
        status = _read_zfs_pool(before.name)
        states = {str(vdev["guid"]): vdev["state"] for _, vdev in zfs_disks(status)}
        added = states.keys() - {member.key for member in before.members}
        if not any(states[key] in ZFS_WRITABLE_STATES for key in added):
            raise SlipwayError(
                "the new disk failed or was detached", where=path, hint=hint if added else None
            )
        percent = _report_resilver(before.name, status)
        return None if percent >= DONE_PERCENT and old.key in states else percent

    percent = poll_until(lambda x: x is not None, read_unless_idle, ZFS_IDLE_SECONDS, POLL_SECONDS)
    if percent is None:
        raise SlipwayError(
            "the resilver has ended, but the pool still needs the old disk",
            where=before.name,
            hint=f"Look for errors or a checkpoint in `zpool status -v {before.name}`. {hint}",
        )
    return percent


def _report_resilver(pool: str, status: dict[str, Any]) -> float:
    percent = zfs_percent(status)
    if percent < DONE_PERCENT:
        scan = status["scan_stats"]
        report_progress(f"Rebuilding {pool}", scan.get("issued", 0), scan.get("to_examine", 0))
    return percent


def _read_zfs_pool(name: str) -> dict[str, Any]:
    # Without -g, zpool omits the GUID and state of a disk that it cannot look up by its name.
    answer = json.loads(run(["zpool", "status", "-j", "--json-int", "-g", name]).stdout)
    return dict(answer["pools"][name])


def zfs_percent(pool: dict[str, Any]) -> float:
    """Compute the resilver progress from the pool's part of `zpool status -j --json-int`."""
    scan = pool.get("scan_stats", {})
    if scan.get("function") != "RESILVER" or scan.get("state") != "SCANNING":
        return DONE_PERCENT
    return _part(scan.get("issued", 0), scan.get("to_examine", 0))


def read_md_progress(array: str, partition: str, block: Path = SYS_BLOCK) -> float:
    """Read the rebuild progress of a new md member, in percent."""
    folder = block / Path(array).name / "md"
    state = (folder / f"dev-{Path(partition).name}" / "state").read_text().strip().split(",")
    if "in_sync" in state:
        return DONE_PERCENT
    if "faulty" in state:
        raise SlipwayError("the new disk failed", where=partition, hint="see: dmesg")
    return _report_md_sync(folder, f"Rebuilding {array}")


def wait_for_md_sync(array: str) -> bool:
    """Wait for a running resync or check with progress, and return whether there was one."""
    folder = SYS_BLOCK / Path(array).name / "md"
    announced = ""
    while (action := md_attribute(folder, "sync_action")) in MD_SYNC_ACTIONS:
        if action != announced:
            announced = action
            report_output(f"slipway disk: waiting for {array} to finish: {action}")
        _report_md_sync(folder, f"Waiting for {array}")
        time.sleep(POLL_SECONDS)
    return bool(announced)


def _report_md_sync(folder: Path, label: str) -> float:
    """Report the progress of the array's sync thread, and return it in percent."""
    words = (folder / "sync_completed").read_text().split()
    # "none" or "delayed" before it begins, else "SECTORS / SECTORS".
    if len(words) != 3:
        return 0.0
    done, total = int(words[0]), int(words[2])
    report_progress(label, done * MD_SECTOR_BYTES, total * MD_SECTOR_BYTES)
    return _part(done, total)


def read_btrfs_progress(place: str) -> float:
    """Read the progress of a running btrfs replacement, in percent."""
    return btrfs_percent(run(["btrfs", "replace", "status", "-1", place]).stdout)


def btrfs_percent(output: str) -> float:
    """Parse the progress from `btrfs replace status`. Until the copy starts, that output describes
    an earlier replacement or none.
    """
    found = re.search(r"([\d.]+)% done", output)
    return min(float(found[1]), DONE_PERCENT - 1) if found else 0.0


def _part(done: int, all: int) -> float:
    """Return a percentage below DONE, because only the array's state shows completion."""
    return min(done * 100 / all, DONE_PERCENT - 1) if all else 0.0
