"""Real mirrors whose member returns, or is replaced while they are busy or the new disk fails."""

from functools import cache
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.wait import wait_until
from agent.monitoring.health.pools import read_btrfs_pools
from agent.node.disk import progress
from agent.node.disk.arrays import list_arrays, list_zfs_pools, md_attribute, read_md_array
from agent.node.disk.execute import execute, replace_member
from agent.node.disk.model import Disk
from agent.node.disk.plan import (
    find_member,
    plan_partitions,
    plan_replace,
    select_partition_source_disk,
)
from agent.node.disk.query import read_partition_number, read_partition_table
from agent.node.storage import LvmThin
from agent.storage.data_pools import attach_pool, is_imported_or_mounted
from tests.kernel import KERNEL
from tests.kernel.node import create_pool, sh

pytestmark = [*KERNEL, pytest.mark.matrix]
ARRAY, FOLDER = "/dev/md7", Path("/sys/block/md7/md")
# The sync thread waits at this sector until the replacement reports progress.
PAUSE_AT = "8192"
POOL = "pair"
SUSPEND_RESILVER = Path("/sys/module/zfs/parameters/zfs_scan_suspend_progress")


@pytest.fixture
def disks(tmp_path):
    script = "truncate --size 256M {0}; losetup --find --show {0}"
    loops = [sh(script.format(tmp_path / name)) for name in ("old", "partner", "new")]
    yield loops
    sh(f"mdadm --stop {ARRAY} || :; zpool destroy {POOL} || :")
    sh(f"losetup --detach {' '.join(loops)}")


@pytest.fixture
def pool(disks):
    sh(f"modprobe zfs; zpool create {POOL} mirror {disks[0]} {disks[1]}")
    sh(f"head --bytes 4M /dev/urandom >/{POOL}/data; zpool sync {POOL}")
    yield read_pool()
    SUSPEND_RESILVER.write_text("0")


def read_pool():
    return next(each for each in list_zfs_pools({}) if each.name == POOL)


@pytest.mark.parametrize("action", ["resync", "check"])
def test_md_finishes_its_own_work_first(action, disks, monkeypatch):
    old, partner, new = disks
    # A clean bitmap would let the resync skip the whole array.
    shape = "--metadata=1.2 --bitmap=none --level=1 --raid-devices=2 --size=32M"
    sh(f"mdadm --create {ARRAY} --run {shape} --assume-clean {old} {partner}")
    sh(f"echo kept | dd of={ARRAY} conv=fsync")
    (FOLDER / "sync_max").write_text(PAUSE_AT)
    if action == "resync":
        sh(f"cd {FOLDER}; echo frozen >sync_action; echo 0 >resync_start; echo idle >sync_action")
    else:
        (FOLDER / "sync_action").write_text(action)
    wait_until(lambda: f"{PAUSE_AT} /" in md_attribute(FOLDER, "sync_completed"), 60, action)
    assert md_attribute(FOLDER, "sync_action") == action
    monkeypatch.setattr(progress, "report_progress", lambda *_: sh(f"echo max >{FOLDER}/sync_max"))
    parents = {disk: disk for disk in disks}
    array = read_md_array(FOLDER, parents)
    replace_member(array, next(x for x in array.members if x.path == old), new)
    members = read_md_array(FOLDER, parents).members
    assert {(x.path, x.good) for x in members} == {(partner, True), (new, True)}
    assert sh(f"mdadm --manage {ARRAY} --fail {partner} >&2; head --bytes 4 {ARRAY}") == "kept"


@pytest.mark.parametrize("name", ["p" * 27, "p" * 28], ids=["with its host", "long name"])
def test_a_thin_pool_on_md_starts_without_a_disk_which_can_rejoin(name, disks):
    """The array of the third disk is incomplete too, and is not the node's."""
    late, partner, foreign = disks
    create = f"mdadm --create {ARRAY} --run --homehost=any -e 1.2 --level=1 --raid-devices=2"
    storage = LvmThin(volume_group=name, thin_pool="data")
    sh(f"{create} --name=guest --bitmap=none --assume-clean {foreign} {late}")
    sh(f"udevadm settle; mdadm --stop {ARRAY}; mdadm --zero-superblock {late}")
    sh(f"{create} --name={name} --bitmap=internal --assume-clean {late} {partner}")
    sh(f"vgcreate {name} {ARRAY}; lvcreate --yes --thin --size 64M {name}/data")
    sh(f"lvcreate --yes --thin --virtualsize 8M --name disk {name}/data")
    sh(f"echo kept | dd of=/dev/{name}/disk conv=fsync; udevadm settle; vgchange -an {name}")
    sh(f"udevadm settle; mdadm --stop {ARRAY}; udevadm settle")
    for disk in (partner, foreign):
        sh(f"mdadm --incremental {disk} || :")
    arrays = {x: f"/dev/{sh(f'ls /sys/block/{Path(x).name}/holders')}" for x in disks[1:]}
    try:
        assert not is_imported_or_mounted(storage)
        attach_pool(storage)
        assert sh(f"head --bytes 4 /dev/{name}/disk") == "kept"
        assert sh(f"cat /sys/block/{Path(arrays[foreign]).name}/md/array_state") == "inactive"
        sh(f"echo news | dd of=/dev/{name}/disk conv=fsync")
        sh(f"mdadm {arrays[partner]} --re-add {late}; mdadm --wait {arrays[partner]} || :")
        sh(f"mdadm {arrays[partner]} --fail {partner}")
        assert sh(f"dd if=/dev/{name}/disk iflag=direct count=1 | head --bytes 4") == "news"
    finally:
        sh(f"vgchange -an {name} || :; udevadm settle; mdadm --stop {' '.join(arrays.values())}")


def test_zfs_has_released_the_old_disk_at_the_end(pool, disks):
    replace_member(pool, pool.members[0], disks[2])
    assert {(x.path, x.good) for x in read_pool().members} == {(x, True) for x in disks[1:]}
    assert sh(f"mkswap --quiet {disks[0]}; echo released") == "released"


@pytest.mark.parametrize("accident", ["offline -f", "detach"])
def test_zfs_reports_a_new_disk_that_is_lost(accident, pool, disks, monkeypatch):
    SUSPEND_RESILVER.write_text("1")
    lose_once = cache(lambda: sh(f"zpool {accident} {POOL} {disks[2]}"))
    monkeypatch.setattr(progress, "report_output", lambda _: lose_once())
    with pytest.raises(SlipwayError, match="the new disk failed") as caught:
        replace_member(pool, pool.members[0], disks[2])
    if caught.value.hint:
        sh(caught.value.hint.partition(": ")[2])
    assert read_pool() == pool


def test_zfs_reports_a_resilver_that_leaves_both_disks(pool, disks, monkeypatch):
    """With a checkpoint, as after write errors, ZFS does not count the new disk as complete."""

    @cache
    def make_checkpoint():
        sh(f"zpool checkpoint {POOL}; echo 0 >{SUSPEND_RESILVER}")
        monkeypatch.setattr(progress, "ZFS_IDLE_SECONDS", 5.0)

    SUSPEND_RESILVER.write_text("1")
    monkeypatch.setattr(progress, "report_output", lambda _: make_checkpoint())
    with pytest.raises(SlipwayError, match="still needs the old disk") as caught:
        replace_member(pool, pool.members[0], disks[2])
    sh(f"zpool checkpoint --discard --wait {POOL}; {caught.value.hint.partition(': ')[2]}")
    assert read_pool() == pool


def test_btrfs_is_reported_until_a_returned_disk_has_all_data(disks, tmp_path):
    first, second, _ = disks
    place = tmp_path / "pool"

    def mount(*present):
        sh(f"umount --quiet {place} || :; btrfs device scan --forget {first} {second} || :")
        sh(f"btrfs device scan {' '.join(present)}; mount --mkdir -o degraded {present[0]} {place}")

    def read_health():
        return next((x.state, x.errors) for x in read_btrfs_pools() if x.name == POOL)

    sh("modprobe btrfs")
    sh(f"truncate --size 1G {tmp_path}/old {tmp_path}/partner; losetup -c {first}")
    sh(f"losetup -c {second}; mkfs.btrfs -q -L {POOL} -d raid1 -m raid1 {first} {second}")
    targets = " ".join(f"-{kind}convert=raid1,soft" for kind in "dms")
    try:
        mount(first, second)
        assert read_health() == ("", 0)
        mount(first)
        # Only new chunks lack a mirror, so this exceeds the first one.
        written = sh(f"head --bytes 128M /dev/urandom | tee {place}/data | md5sum")
        assert read_health()[0] == "degraded"
        mount(first, second)
        assert read_health()[0] == "only partly mirrored"
        sh(f"btrfs scrub start -B {place}; btrfs balance start --force {targets} {place}")
        sh(f"btrfs device stats --reset {place}")
        assert read_health() == ("", 0)
        mount(second)
        assert sh(f"md5sum <{place}/data") == written
    finally:
        sh(f"umount {place} || :")


@pytest.mark.parametrize("has_spare", [False, True], ids=["alone", "with a spare in use"])
def test_the_new_disk_of_a_zfs_mirror_is_partitioned_like_its_partner(has_spare, tmp_path):
    """The first mirror is too small. Each disk has a ninth partition, as a whole disk gets."""
    sizes = {"a": 128, "b": 128, "old": 256, "partner": 256, "spare": 384, "new": 256}
    script = "truncate --size {1}M {0}; losetup --find --show --partscan {0}"
    loops = {name: sh(script.format(tmp_path / name, size)) for name, size in sizes.items()}
    for name, loop in loops.items():
        sh(f"printf 'label: gpt\\n1: size={sizes[name] - 10}M\\n9: size=8M\\n' | sfdisk -q {loop}")
    parents = {f"{loop}p1": loop for loop in loops.values()}
    a, b, old, partner, spare, new = parents
    try:
        sh(f"modprobe zfs; zpool create {POOL} mirror {a} {b} mirror {old} {partner} spare {spare}")
        sh(f"zpool offline -f {POOL} {old}")
        if has_spare:
            sh(f"zpool replace -w {POOL} {old} {spare}")
        place = find_member(loops["old"], loops["new"], list(list_zfs_pools(parents)))
        source = select_partition_source_disk(*place)
        assert source == loops["partner"]
        blank = Disk(loops["new"], sizes["new"] << 11, 512)
        slots = plan_partitions(read_partition_table(source), read_partition_number(partner), 0)
        for action in plan_replace(place, blank, slots, (), "", ""):
            execute(action)
        members = next(each for each in list_zfs_pools(parents) if each.name == POOL).members
        assert [x.path for x in members if x.good] == [a, b, new, partner, spare]
    finally:
        sh(f"zpool destroy {POOL} || :; losetup --detach {' '.join(loops.values())}")


def test_a_pool_on_a_whole_disk_is_listed():
    create_pool()
    (member,) = next(each for each in list_arrays() if each.name == "tank").members
    assert member.good and member.path == f"{member.disk}p1"
