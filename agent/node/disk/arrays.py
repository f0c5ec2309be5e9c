"""Read the node's ZFS pools, md arrays and btrfs file systems, with their members."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from agent.core.errors import ToolMissing
from agent.core.process import run
from agent.node.disk.model import ArrayMember, DiskArray

SYS_BLOCK = Path("/sys/block")
BTRFS_SYSFS = Path("/sys/fs/btrfs")
# "devid    2 size 0 used 0 path <missing disk> MISSING"
BTRFS_DEVICE = re.compile(r"^\s*devid\s+(\d+) size \d+ used \d+ path (.*)$", re.MULTILINE)
# " 2 missing  67108864 41943040 8388608  406847488 524288000  -", ending with total and slack
BTRFS_USAGE = re.compile(r"^ *(\d+) .* (\d+) +\S+$", re.MULTILINE)
# Most redundant first: the original profile ranks above those written while degraded.
BTRFS_PROFILES = ("raid1c4", "raid1c3", "raid10", "raid1", "raid0", "dup", "single")
# ZFS names the same state differently in its text and JSON output.
ZFS_MISSING_STATES = ("UNAVAIL", "CANT_OPEN", "REMOVED")
# The last two are the states of a hot spare.
ZFS_HEALTHY_STATES = ("ONLINE", "AVAIL", "INUSE")
# The keys of a pool in `zpool status` that list disks beside "vdevs".
ZFS_ROLES = ("special", "dedup", "logs", "l2cache", "spares")

ParentDisks = Mapping[str, str]


def list_arrays() -> tuple[DiskArray, ...]:
    """Return every ZFS pool, md array and btrfs file system of the node."""
    parents = map_partitions_to_disks()
    return (*list_zfs_pools(parents), *list_md_arrays(parents), *list_btrfs_filesystems(parents))


def describe_degraded(sets: tuple[DiskArray, ...]) -> tuple[str, ...]:
    """Return one message for each degraded array."""
    return tuple(
        f"{group.kind} {group.name} is degraded ({group.lost} of {len(group.members)} disks)"
        for group in sets
        if group.lost
    )


def map_partitions_to_disks() -> ParentDisks:
    """Map each partition, and each open container on one, to its disk; and each disk to itself."""
    columns = ["--json", "--list", "--paths", "--output", "NAME,PKNAME,TYPE"]
    rows = json.loads(run(["lsblk", *columns]).stdout)["blockdevices"]
    disks = {
        row["name"]: row["pkname"] if row["type"] == "part" else row["name"]
        for row in rows
        if row["type"] in ("part", "disk")
    }
    # A container has a name in /dev/mapper, which links to its kernel name.
    return disks | {
        name: disks[row["pkname"]]
        for row in rows
        if row["type"] == "crypt" and row["pkname"] in disks
        for name in (row["name"], str(Path(row["name"]).resolve()))
    }


def list_zfs_pools(parents: ParentDisks) -> Iterator[DiskArray]:
    """Yield the imported ZFS pools."""
    try:
        answer = run(["zpool", "status", "-j", "-P"], check=False)
    except ToolMissing:
        return
    pools = json.loads(answer.stdout or "{}").get("pools", {})
    for name, pool in pools.items():
        tops = _map_disks_to_vdevs(pool)
        members = (_zfs_member(vdev, role, tops, parents) for role, vdev in zfs_disks(pool))
        yield DiskArray("zfs", name, tuple(members))


def _map_disks_to_vdevs(pool: Mapping[str, Any]) -> dict[str, str]:
    """Map the GUID of each disk to its top-level vdev. A spare's own entry comes last, and wins."""
    data = (root.get("vdevs", {}) for root in pool.get("vdevs", {}).values())
    return {
        leaf["guid"]: name
        for tops in (*data, *(pool.get(role, {}) for role in ZFS_ROLES))
        for name, top in tops.items()
        for leaf in leaf_vdevs({name: top})
        if "guid" in leaf
    }


def zfs_disks(pool: Mapping[str, Any]) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Each disk of a pool from `zpool status`, once, with its role as in Member."""
    seen = set()
    for role in ("", *ZFS_ROLES):
        for vdev in leaf_vdevs(pool.get(role or "vdevs", {})):
            # A spare in use is listed twice. A distributed spare of dRAID is not a disk.
            key = vdev.get("guid", vdev["name"])
            if key not in seen and vdev.get("vdev_type") not in ("dspare", "root"):
                seen.add(key)
                yield role, vdev


def leaf_vdevs(vdevs: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    """Yield the leaf vdevs of a tree from `zpool status`."""
    for vdev in vdevs.values():
        if "vdevs" in vdev:
            yield from leaf_vdevs(vdev["vdevs"])
        else:
            yield vdev


def _zfs_member(
    vdev: Mapping[str, Any], role: str, tops: Mapping[str, str], parents: ParentDisks
) -> ArrayMember:
    path = vdev.get("path", vdev["name"])
    good = vdev["state"] in ZFS_HEALTHY_STATES
    # Another disk may now have the missing disk's name.
    gone = "not_present" in vdev or vdev["state"] in ZFS_MISSING_STATES
    disk = "" if gone else parents.get(str(Path(path).resolve()), "")
    return ArrayMember(str(vdev["guid"]), path, disk, good, role, tops[vdev["guid"]])


def list_md_arrays(parents: ParentDisks, block: Path = SYS_BLOCK) -> Iterator[DiskArray]:
    """Yield the running md arrays."""
    return filter(None, (read_md_array(folder, parents) for folder in sorted(block.glob("md*/md"))))


def read_md_array(folder: Path, parents: ParentDisks) -> DiskArray | None:
    """Read the array with this sysfs directory; None if it is inactive, as a container is.

    Spares are not members, and neither is a failed disk that a spare has replaced.
    """
    # During a reshape the file says "NEW (OLD)".
    count = int(md_attribute(folder, "raid_disks").partition(" ")[0] or 0)
    if not count or md_attribute(folder, "array_state") in ("inactive", "clear"):
        return None
    places: dict[str, ArrayMember] = {}
    failed, journals = [], []
    for path, slot, flags in md_disks(folder):
        member = ArrayMember(path, path, parents.get(path, ""), "in_sync" in flags)
        if "journal" in flags:
            journals.append(replace(member, good="faulty" not in flags, role="journal"))
        elif slot.isdecimal():
            # A disk shares its slot with its replacement until that is complete.
            places[slot] = places[slot] if slot in places and places[slot].good else member
        elif "faulty" in flags:
            failed.append(member)
    members = [*places.values(), *(failed if len(places) < count else ())]
    members += [ArrayMember("", "", "", False)] * (count - len(members))
    return DiskArray("md", f"/dev/{folder.parent.name}", (*members, *journals))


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


def list_btrfs_filesystems(parents: ParentDisks, sys: Path = BTRFS_SYSFS) -> Iterator[DiskArray]:
    """Yield each mounted btrfs file system once."""
    columns = ["--json", "--list", "--types", "btrfs", "--output", "TARGET,UUID"]
    mounts = json.loads(run(["findmnt", *columns], check=False).stdout or "{}")
    places: dict[str, str] = {}
    for mount in mounts.get("filesystems", ()):
        uuid = mount["uuid"] or read_btrfs_uuid(mount["target"])
        places.setdefault(uuid, mount["target"])
    for uuid, place in places.items():
        profile = btrfs_profile({p.name for p in (sys / uuid / "allocation/data").glob("*/")})
        yield DiskArray("btrfs", place, btrfs_members(_btrfs_show(place), parents), profile)


def read_btrfs_activities(place: str) -> frozenset[str]:
    """Return what runs on a file system: "scrub", and an exclusive operation such as "balance"."""
    exclusive = (BTRFS_SYSFS / read_btrfs_uuid(place) / "exclusive_operation").read_text().strip()
    status = run(["btrfs", "scrub", "status", place], check=False).stdout
    scrub = ["scrub"] if re.search(r"^Status:\s+running", status, re.MULTILINE) else []
    return frozenset([exclusive, *scrub]) - {"none"}


def read_btrfs_member_sizes(place: str) -> dict[str, int]:
    """Return the bytes of each member by its device ID. `filesystem show` omits a missing one's."""
    table = run(["btrfs", "filesystem", "usage", "--raw", "-T", place]).stdout
    return {key: int(size) for key, size in BTRFS_USAGE.findall(table)}


def read_btrfs_uuid(place: str) -> str:
    """findmnt reports no UUID if the device that was given to mount is missing."""
    return _btrfs_show(place).rpartition("uuid: ")[2].split()[0]


def _btrfs_show(place: str) -> str:
    return run(["btrfs", "filesystem", "show", "--raw", place]).stdout


def btrfs_members(shown: str, parents: ParentDisks) -> tuple[ArrayMember, ...]:
    """Parse the members from the output of `btrfs filesystem show`."""
    members = []
    for key, path in BTRFS_DEVICE.findall(shown):
        gone = path.endswith("MISSING")
        known = "" if gone else path
        members.append(ArrayMember(key, known, parents.get(known, ""), not gone))
    return tuple(members)


def btrfs_profile(names: set[str]) -> str:
    """Return the intended RAID profile among those that the file system's data has."""
    return next((name for name in BTRFS_PROFILES if name in names), "")
