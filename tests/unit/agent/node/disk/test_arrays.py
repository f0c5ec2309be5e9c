"""What ZFS, md and btrfs tell about their disks."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from agent.core.errors import ToolMissing
from agent.core.process import ProcessResult
from agent.node.disk import arrays
from agent.node.disk.arrays import (
    btrfs_members,
    btrfs_profile,
    describe_degraded,
    list_md_arrays,
    list_zfs_pools,
    map_partitions_to_disks,
)
from agent.node.disk.model import ArrayMember, DiskArray
from tests.places import DATA

PARENTS = {"/dev/vda3": "/dev/vda", "/dev/vdb3": "/dev/vdb"}


def md_array(block: Path, **states: str) -> None:
    """states: in the order of their places; "idle" is a spare without one."""
    folder = block / "md127" / "md"
    folder.mkdir(parents=True)
    (folder / "raid_disks").write_text("2\n")
    for place, (name, state) in enumerate(states.items()):
        idle = state == "idle"
        (folder / f"dev-{name}").mkdir()
        (folder / f"dev-{name}" / "state").write_text("spare\n" if idle else f"{state}\n")
        (folder / f"dev-{name}" / "slot").write_text("none\n" if idle else f"{place}\n")


def test_an_array_that_is_complete(tmp_path: Path) -> None:
    md_array(tmp_path, vda3="in_sync", vdb3="in_sync")
    (group,) = list_md_arrays(PARENTS, tmp_path)
    assert group == DiskArray(
        "md",
        "/dev/md127",
        (
            ArrayMember("/dev/vda3", "/dev/vda3", "/dev/vda", good=True),
            ArrayMember("/dev/vdb3", "/dev/vdb3", "/dev/vdb", good=True),
        ),
    )
    assert describe_degraded((group,)) == ()


def test_an_array_without_a_disk(tmp_path: Path) -> None:
    md_array(tmp_path, vda3="in_sync")
    (group,) = list_md_arrays(PARENTS, tmp_path)
    assert [member.disk for member in group.members] == ["/dev/vda", ""]
    assert describe_degraded((group,)) == ("md /dev/md127 is degraded (1 of 2 disks)",)


def test_an_array_that_is_copying_to_a_new_disk(tmp_path: Path) -> None:
    md_array(tmp_path, vda3="in_sync,write_mostly", vdb3="spare")
    (group,) = list_md_arrays(PARENTS, tmp_path)
    assert [member.good for member in group.members] == [True, False]


def test_a_spare_disk_that_waits_is_no_loss(tmp_path: Path) -> None:
    md_array(tmp_path, vda3="in_sync", vdb3="in_sync", vdc3="idle")
    (group,) = list_md_arrays(PARENTS, tmp_path)
    assert len(group.members) == 2 and describe_degraded((group,)) == ()


def test_btrfs_without_a_disk() -> None:
    shown = (DATA / "btrfs/show-gone").read_text()
    assert btrfs_members(shown, {"/dev/sde3": "/dev/sde"}) == (
        ArrayMember("1", "/dev/sde3", "/dev/sde", good=True),
        ArrayMember("2", "", "", good=False),
    )


@pytest.mark.parametrize(
    ("names", "profile"),
    [({"single", "raid1"}, "raid1"), ({"raid10", "raid1"}, "raid10"), (set(), "")],
)
def test_the_intended_profile(names: set[str], profile: str) -> None:
    assert btrfs_profile(names) == profile


LINKS = "/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_SCSI000{}-part3"
OLD = ArrayMember("1689938899746969936", LINKS.format(1), "/dev/sda", good=True)
GONE = ArrayMember("13211292984261415269", LINKS.format(2), "", good=False)
NEW = ArrayMember("14932672418829267966", LINKS.format(3), "/dev/sdc", good=True)


@pytest.mark.parametrize(
    ("recorded", "members"),
    [
        ("status", (OLD, replace(GONE, disk="/dev/sdb", good=True))),
        ("status-gone", (OLD, GONE)),
        ("status-replacing", (OLD, GONE, NEW)),
    ],
)
def test_a_mirror(
    recorded: str, members: tuple[ArrayMember, ...], monkeypatch: pytest.MonkeyPatch
) -> None:
    answer(monkeypatch, (DATA / f"zfs/{recorded}.json").read_text())
    parents = {LINKS.format(number): f"/dev/sd{name}" for number, name in enumerate("abc", 1)}
    assert list(list_zfs_pools(parents)) == [DiskArray("zfs", "rpool", members)]


def test_the_disks_of_partitions(monkeypatch: pytest.MonkeyPatch) -> None:
    answer(monkeypatch, (DATA / "util-linux/lsblk-parents.json").read_text())
    found = map_partitions_to_disks()
    assert found["/dev/sda3"] == found["/dev/sda"] == "/dev/sda"
    assert found["/dev/nvme0n1p3"] == "/dev/nvme0n1"
    assert not [name for name in found if name.startswith(("/dev/md", "/dev/mapper"))]


def answer(monkeypatch: pytest.MonkeyPatch, text: str) -> None:
    monkeypatch.setattr(
        arrays, "run", lambda argv, check=True: ProcessResult(tuple(argv), 0, text, "")
    )


def zpool(monkeypatch: pytest.MonkeyPatch, vdevs: dict[str, Any]) -> None:
    root = {"rpool": {"name": "rpool", "vdev_type": "root", "state": "DEGRADED", "vdevs": vdevs}}
    answer(monkeypatch, json.dumps({"pools": {"rpool": {"name": "rpool", "vdevs": root}}}))


def leaf(path: str, guid: str, state: str) -> dict[str, Any]:
    return {"name": path, "vdev_type": "disk", "guid": guid, "path": path, "state": state}


def test_a_pool_of_two_mirrors(monkeypatch: pytest.MonkeyPatch) -> None:
    first = {"a": leaf("/dev/vda3", "1", "ONLINE"), "b": leaf("/dev/vdb3", "2", "CANT_OPEN")}
    second = {"c": leaf("/dev/vdc3", "3", "ONLINE"), "d": leaf("/dev/vdd3", "4", "FAULTED")}
    mirrors = {
        "mirror-0": {"vdev_type": "mirror", "state": "DEGRADED", "vdevs": first},
        "mirror-1": {"vdev_type": "mirror", "state": "DEGRADED", "vdevs": second},
    }
    zpool(monkeypatch, mirrors)
    parents = {f"/dev/vd{letter}3": f"/dev/vd{letter}" for letter in "abcd"}
    (group,) = list_zfs_pools(parents)
    assert group.members == (
        ArrayMember("1", "/dev/vda3", "/dev/vda", good=True),
        # Another disk has the name now.
        ArrayMember("2", "/dev/vdb3", "", good=False),
        ArrayMember("3", "/dev/vdc3", "/dev/vdc", good=True),
        ArrayMember("4", "/dev/vdd3", "/dev/vdd", good=False),
    )
    assert describe_degraded((group,)) == ("zfs rpool is degraded (2 of 4 disks)",)


def test_a_node_without_zfs(monkeypatch: pytest.MonkeyPatch) -> None:
    def run(argv: list[str], check: bool) -> ProcessResult:
        raise ToolMissing(argv[0])

    monkeypatch.setattr(arrays, "run", run)
    assert list(list_zfs_pools({})) == []
