"""How a new disk takes an old one's place: decisions."""

from __future__ import annotations

from dataclasses import replace

import pytest

from agent.core.errors import SlipwayError
from agent.node.boot.partition import ESP_TYPE
from agent.node.disk.model import (
    ArrayMember,
    Disk,
    DiskArray,
    MakeBootable,
    MakeEsp,
    PartitionEntry,
    ReplaceMember,
    SaveEspUuids,
    WriteTable,
)
from agent.node.disk.plan import (
    check_btrfs_is_idle,
    check_new_disk,
    find_member,
    plan_partitions,
    plan_replace,
    select_lasting_esps,
    select_partition_source_disk,
)
from tests.unit.agent.node.disk.samples import GONE, ROOT, A, B

DEGRADED = DiskArray("zfs", "rpool", (A, GONE))
SLOTS = (
    PartitionEntry(1, 34, 2014, "21686148-6449-6e6f-744e-656564454649", "bios-boot"),
    PartitionEntry(2, 2048, 1048576, ESP_TYPE, "esp"),
    PartitionEntry(3, 1050624, 8000000, "6a898cc3-1dd2-11b2-99a6-080020736631", "system"),
)
NEW = Disk("/dev/nvme0n1", 9050657, 512)
PEER = Disk("/dev/sda", 9050657, 512)


@pytest.mark.parametrize("old", ["missing", "ata-B", "/dev/disk/by-id/ata-B", "/dev/sdc"])
def test_a_disk_that_is_gone_is_found(old: str) -> None:
    """/dev/sdc is the new disk, in the slot of the old one."""
    assert find_member(old, "/dev/sdc", [DEGRADED]) == (DEGRADED, GONE)


def test_a_disk_that_is_there_is_found() -> None:
    assert find_member("/dev/sdb", "/dev/sdc", [ROOT]) == (ROOT, B)


@pytest.mark.parametrize(
    ("old", "sets", "message"),
    [
        ("missing", [ROOT], "no disk is missing"),
        ("/dev/sdd", [ROOT], "not a disk of any"),
        ("/dev/sdd", [DEGRADED], "not a disk of any"),
        ("/dev/sda", [DEGRADED], "the disk works, and another of rpool is missing"),
        (
            "missing",
            [DEGRADED, DiskArray("md", "/dev/md127", (ArrayMember("", "", "", False),))],
            "more than one disk is missing",
        ),
        (
            "missing",
            [DiskArray("zfs", "rpool", (A, GONE, replace(GONE, path="/dev/disk/by-id/ata-C")))],
            "more than one disk is missing",
        ),
    ],
)
def test_what_is_no_place(old: str, sets: list[DiskArray], message: str) -> None:
    with pytest.raises(SlipwayError, match=message):
        find_member(old, "/dev/sdc", sets)


def test_a_failing_disk_may_go_while_another_is_missing() -> None:
    failing = replace(A, good=False)
    group = DiskArray("zfs", "rpool", (failing, B, GONE))
    assert find_member("/dev/sda", "/dev/sdc", [group]) == (group, failing)


def test_places_of_an_array_without_names_are_all_the_same() -> None:
    nobody = ArrayMember("", "", "", good=False)
    group = DiskArray("md", "/dev/md127", (A, nobody, nobody))
    assert find_member("missing", "/dev/sdc", [group]) == (group, nobody)


def test_the_peer_is_another_disk_where_there_is_one() -> None:
    assert select_partition_source_disk(ROOT, A) == "/dev/sdb"
    assert select_partition_source_disk(DiskArray("zfs", "rpool", (A,)), A) == "/dev/sda"
    with pytest.raises(SlipwayError, match="no disk is left"):
        select_partition_source_disk(DiskArray("zfs", "rpool", (GONE,)), GONE)


def test_a_failed_disk_is_the_last_choice_of_its_vdev() -> None:
    failed, third = replace(B, good=False), ArrayMember("13", "/dev/sdc3", "/dev/sdc", good=True)
    assert select_partition_source_disk(DiskArray("zfs", "rpool", (A, failed)), A) == A.disk
    raidz = DiskArray("zfs", "rpool", (GONE, failed, third))
    assert select_partition_source_disk(raidz, GONE) == third.disk
    other_vdev = DiskArray("zfs", "rpool", (replace(third, vdev="mirror-0"), GONE, failed))
    assert select_partition_source_disk(other_vdev, GONE) == failed.disk


def test_a_member_without_a_table_is_no_source() -> None:
    whole = ArrayMember("13", "/dev/sdc", "/dev/sdc", good=True)
    assert select_partition_source_disk(DiskArray("btrfs", "/srv", (A, whole)), A) == A.disk
    with pytest.raises(SlipwayError, match="btrfs replace start 12 NEW /srv"):
        select_partition_source_disk(DiskArray("btrfs", "/srv", (GONE, whole)), GONE)


def test_a_partition_after_the_member_is_not_copied() -> None:
    own = PartitionEntry(4, 9050624, 90000000, SLOTS[2].type, "own")
    assert plan_partitions((*SLOTS, own), 3, 8) == (*SLOTS[:2], replace(SLOTS[2], size=8000008))


@pytest.mark.parametrize(
    ("third", "lasting"),
    [
        (replace(GONE, key="13"), ("A", "B", "C")),
        (GONE, ("A", "B", "C")),
        (replace(GONE, key="13", role="spares"), ("A",)),
        (ArrayMember("13", "/dev/sdc3", "/dev/sdc", good=True), ("A",)),
    ],
    ids=["also missing", "the same object, as in md", "a missing spare", "present"],
)
def test_the_esp_of_a_disk_that_may_return_stays(third, lasting) -> None:
    group = DiskArray("zfs", "rpool", (A, GONE, third))
    assert select_lasting_esps((group, GONE), ("A", "B", "C"), {"A"}) == lasting


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"contents": ("ext4 on /dev/nvme0n1",)}, "contains data: ext4 on /dev/nvme0n1"),
        ({"used_by": ("/srv",)}, "in use: /srv"),
        ({"sectors": 9050656}, "9050656 sectors, 9050657 are needed"),
        ({"sector_bytes": 4096}, "sectors of 4096 bytes, /dev/sda of 512"),
    ],
)
def test_disks_that_are_refused(change: dict[str, object], message: str) -> None:
    check_new_disk(NEW, PEER, SLOTS, wipe=False)
    with pytest.raises(SlipwayError, match=message):
        check_new_disk(replace(NEW, **change), PEER, SLOTS, wipe=False)  # type: ignore[arg-type]


def test_consent_covers_data_and_nothing_else() -> None:
    full = replace(NEW, contents=("gpt on /dev/nvme0n1",))
    check_new_disk(full, PEER, SLOTS, wipe=True)
    with pytest.raises(SlipwayError, match="in use"):
        check_new_disk(replace(full, used_by=("/srv",)), PEER, SLOTS, wipe=True)


def test_a_root_disk_is_made_bootable_before_data_is_copied() -> None:
    new = replace(NEW, partitions=("/dev/nvme0n1p1",))
    actions = plan_replace(
        (DEGRADED, GONE), new, SLOTS, ("AAAA-0001", "BBBB-0002"), "BBBB-0002", "CCCC-0003"
    )
    assert actions == (
        WriteTable("/dev/nvme0n1", SLOTS, ("/dev/nvme0n1p1",), 512),
        MakeEsp("/dev/nvme0n1p2", "CCCC-0003", 512),
        SaveEspUuids(("AAAA-0001", "CCCC-0003")),
        MakeBootable("CCCC-0003"),
        ReplaceMember(DEGRADED, GONE, "/dev/nvme0n1p3"),
    )


def test_a_disk_of_an_extra_pool_gets_no_boot_loader() -> None:
    data = (PartitionEntry(1, 2048, 8000000, SLOTS[2].type, "data"),)
    actions = plan_replace((ROOT, B), NEW, data, ("AAAA-0001",), "", "CCCC-0003")
    assert actions == (
        WriteTable("/dev/nvme0n1", data, (), 512),
        ReplaceMember(ROOT, B, "/dev/nvme0n1p1"),
    )


def test_a_second_try_forgets_the_first() -> None:
    new = replace(NEW, esp="CCCC-0003")
    esps = ("AAAA-0001", "CCCC-0003")
    actions = plan_replace((DEGRADED, GONE), new, SLOTS, esps, "", "DDDD-0004")
    assert SaveEspUuids(("AAAA-0001", "DDDD-0004")) in actions


def test_a_log_disk_is_partitioned_like_another_log_disk() -> None:
    log, gone = ArrayMember("21", "/dev/sdl1", "/dev/sdl", True, "logs"), replace(GONE, role="logs")
    spare = ArrayMember("31", "/dev/sds1", "", False, "spares")
    pool = DiskArray("zfs", "tank", (A, log, gone, spare))
    assert find_member("missing", "/dev/sdc", [pool]) == (pool, gone)
    assert select_partition_source_disk(pool, gone) == "/dev/sdl"
    with pytest.raises(SlipwayError, match="zpool replace tank 12"):
        select_partition_source_disk(DiskArray("zfs", "tank", (A, gone)), gone)


def test_a_missing_cache_disk_is_left_to_zpool_and_blocks_no_replacement() -> None:
    pool = DiskArray("zfs", "tank", (A, B, ArrayMember("31", "/dev/sds1", "", False, "l2cache")))
    assert find_member("/dev/sdb", "/dev/sdc", [pool]) == (pool, B)
    with pytest.raises(SlipwayError, match="zpool remove tank 31; zpool add tank cache /dev/sdc"):
        find_member("missing", "/dev/sdc", [pool])


def test_only_an_exclusive_operation_delays_the_replacement_of_a_missing_btrfs_disk() -> None:
    check_btrfs_is_idle("/", GONE, {"scrub"})
    with pytest.raises(SlipwayError, match="balance paused") as caught:
        check_btrfs_is_idle("/", GONE, {"scrub", "balance paused"})
    assert "`btrfs balance cancel /`" in str(caught.value.hint)
