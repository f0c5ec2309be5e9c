"""Read the node's ZFS pools, md arrays and btrfs file systems, with their members."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from agent.core.command import run
from agent.core.errors import ToolMissing
from agent.node.disk.model import DiskSet, Member

# "devid    2 size 0 used 0 path <missing disk> MISSING"
BTRFS_DEVICE = re.compile(r"^\s*devid\s+(\d+) size \d+ used \d+ path (.*)$", re.MULTILINE)
# Most redundant first: the original profile ranks above those written while degraded.
BTRFS_PROFILES = ("raid1c4", "raid1c3", "raid10", "raid1", "raid0", "dup", "single")
# ZFS names the same state differently in its text and JSON output.
ZFS_GONE = ("UNAVAIL", "CANT_OPEN", "REMOVED")
# The last two are the states of a hot spare.
ZFS_GOOD = ("ONLINE", "AVAIL", "INUSE")
# The keys of a pool in `zpool status` that list disks beside "vdevs".
ZFS_ROLES = ("special", "dedup", "logs", "l2cache", "spares")

Parents = Mapping[str, str]


def find_sets() -> tuple[DiskSet, ...]:
    """Return every ZFS pool, md array and btrfs file system of the node."""
    parents = disk_of_partitions()
    return (*zfs_sets(parents), *md_sets(parents), *btrfs_sets(parents))


def degraded(sets: tuple[DiskSet, ...]) -> tuple[str, ...]:
    """Return one message for each degraded array."""
    return tuple(
        f"{group.kind} {group.name} is degraded ({group.lost} of {len(group.members)} disks)"
        for group in sets
        if group.lost
    )


def disk_of_partitions() -> Parents:
    """Map each partition to its whole disk, and each disk to itself."""
    columns = ["--json", "--list", "--paths", "--output", "NAME,PKNAME,TYPE"]
    rows = json.loads(run(["lsblk", *columns]).stdout)["blockdevices"]
    return {
        row["name"]: row["pkname"] if row["type"] == "part" else row["name"]
        for row in rows
        if row["type"] in ("part", "disk")
    }


def zfs_sets(parents: Parents) -> Iterator[DiskSet]:
    """Yield the imported ZFS pools."""
    try:
        answer = run(["zpool", "status", "-j", "-P"], check=False)
    except ToolMissing:
        return
    pools = json.loads(answer.stdout or "{}").get("pools", {})
    for name, pool in pools.items():
        members = tuple(_zfs_member(vdev, role, parents) for role, vdev in zfs_disks(pool))
        yield DiskSet("zfs", name, members)


def zfs_disks(pool: Mapping[str, Any]) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Each disk of a pool from `zpool status`, once, with its role as in Member."""
    seen = set()
    for role in ("", *ZFS_ROLES):
        for vdev in leaves(pool.get(role or "vdevs", {})):
            # A spare in use is listed twice. A distributed spare of dRAID is not a disk.
            key = vdev.get("guid", vdev["name"])
            if key not in seen and vdev.get("vdev_type") not in ("dspare", "root"):
                seen.add(key)
                yield role, vdev


def leaves(vdevs: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    """Yield the leaf vdevs of a tree from `zpool status`."""
    for vdev in vdevs.values():
        if "vdevs" in vdev:
            yield from leaves(vdev["vdevs"])
        else:
            yield vdev


def _zfs_member(vdev: Mapping[str, Any], role: str, parents: Parents) -> Member:
    path = vdev.get("path", vdev["name"])
    good = vdev["state"] in ZFS_GOOD
    # Another disk may now have the missing disk's name.
    gone = "not_present" in vdev or vdev["state"] in ZFS_GONE
    disk = "" if gone else parents.get(str(Path(path).resolve()), "")
    return Member(str(vdev["guid"]), path, disk, good, role)


def md_sets(parents: Parents, block: Path = Path("/sys/block")) -> Iterator[DiskSet]:
    """Yield the running md arrays."""
    return filter(None, (md_set(folder, parents) for folder in sorted(block.glob("md*/md"))))


def md_set(folder: Path, parents: Parents) -> DiskSet | None:
    """Read the array with this sysfs directory; None if it is inactive, as a container is.

    Spares are not members, and neither is a failed disk that a spare has replaced.
    """
    # During a reshape the file says "NEW (OLD)".
    count = int(md_attribute(folder, "raid_disks").partition(" ")[0] or 0)
    if not count or md_attribute(folder, "array_state") in ("inactive", "clear"):
        return None
    places: dict[str, Member] = {}
    failed, journals = [], []
    for path, slot, flags in md_disks(folder):
        member = Member(path, path, parents.get(path, ""), "in_sync" in flags)
        if "journal" in flags:
            journals.append(replace(member, good="faulty" not in flags, role="journal"))
        elif slot.isdecimal():
            # A disk shares its slot with its replacement until that is complete.
            places[slot] = places[slot] if slot in places and places[slot].good else member
        elif "faulty" in flags:
            failed.append(member)
    members = [*places.values(), *(failed if len(places) < count else ())]
    members += [Member("", "", "", False)] * (count - len(members))
    return DiskSet("md", f"/dev/{folder.parent.name}", (*members, *journals))


def md_disks(folder: Path) -> Iterator[tuple[str, str, frozenset[str]]]:
    """The device, the slot and the state flags of each disk of an array."""
    for disk in sorted(folder.glob("dev-*")):
        flags = frozenset(md_attribute(disk, "state").split(","))
        yield f"/dev/{disk.name.removeprefix('dev-')}", md_attribute(disk, "slot"), flags


def md_attribute(folder: Path, name: str) -> str:
    """A value from sysfs; empty when the RAID level lacks it, or its array or disk is gone."""
    try:
        return (folder / name).read_text().strip()
    except FileNotFoundError:
        return ""


def btrfs_sets(parents: Parents, sys: Path = Path("/sys/fs/btrfs")) -> Iterator[DiskSet]:
    """Yield each mounted btrfs file system once."""
    columns = ["--json", "--list", "--types", "btrfs", "--output", "TARGET,UUID"]
    mounts = json.loads(run(["findmnt", *columns], check=False).stdout or "{}")
    places: dict[str, str] = {}
    for mount in mounts.get("filesystems", ()):
        # findmnt reports no UUID if the device that was given to mount is missing.
        uuid = mount["uuid"] or _btrfs_show(mount["target"]).rpartition("uuid: ")[2].split()[0]
        places.setdefault(uuid, mount["target"])
    for uuid, place in places.items():
        profile = btrfs_profile({p.name for p in (sys / uuid / "allocation/data").glob("*/")})
        yield DiskSet("btrfs", place, btrfs_members(_btrfs_show(place), parents), profile)


def _btrfs_show(place: str) -> str:
    return run(["btrfs", "filesystem", "show", "--raw", place]).stdout


def btrfs_members(shown: str, parents: Parents) -> tuple[Member, ...]:
    """Parse the members from the output of `btrfs filesystem show`."""
    members = []
    for key, path in BTRFS_DEVICE.findall(shown):
        gone = path.endswith("MISSING")
        known = "" if gone else path
        members.append(Member(key, known, parents.get(known, ""), not gone))
    return tuple(members)


def btrfs_profile(names: set[str]) -> str:
    """Return the intended RAID profile among those that the file system's data has."""
    return next((name for name in BTRFS_PROFILES if name in names), "")
