"""Layouts that are legal but harmful."""

import pytest
from pydantic import ValidationError

from agent.core.errors import SlipwayError
from installer.answers.disks import DiskSetup
from installer.plan.storage import plan_storage
from installer.plan.storage_actions import CreateZpool
from tests.unit.installer.plan.storage.machines import content, disk, machine, setup


def disks_of(*sizes):
    return [disk(f"vd{chr(ord('a') + number)}", gib) for number, gib in enumerate(sizes)]


@pytest.fixture(params=["system", "data"])
def plan(request):
    """Plan a pool of all given disks, as the system pool or as a data pool."""

    def make(disks, kind, **options):
        pool = {"select": {"name": ["vd*", "nvme*"]}, kind: options}
        if request.param == "system":
            table = setup(filesystem="ext4" if kind == "lvm" else kind, **pool)
        else:
            layout = "lvm-thin" if kind == "lvm" else kind
            table = setup(data=[{"name": "tank", "layout": layout, **pool}])
        return plan_storage(table, "none", machine(disk("sda"), *disks))

    return make


def vdevs_of(planned):
    (pool,) = (action for action in planned.prepare if isinstance(action, CreateZpool))
    return " ".join("d" if word.startswith("/") else word for word in pool.vdevs)


def test_a_wide_raidz_is_a_warning(plan):
    assert plan(disks_of(*[32] * 16), "zfs", raid="raidz-2").warnings == ()
    (warning,) = plan(disks_of(*[32] * 17), "zfs", raid="raidz-2").warnings
    assert "raidz-2 vdev of 17 disks" in warning and "zfs.vdev-width" in warning


@pytest.mark.parametrize(
    ("raid", "word", "width"), [("raidz-2", "raidz2", 8), ("raid10", "mirror", 3)]
)
def test_the_width_groups_disks_into_vdevs(plan, raid, word, width):
    planned = plan(disks_of(*[32] * 24), "zfs", raid=raid, vdev_width=width)
    assert vdevs_of(planned) == " ".join([word + " d" * width] * (24 // width))
    assert planned.warnings == ()


def test_wide_mirrors_of_a_raid10_are_a_warning(plan):
    (warning,) = plan(disks_of(*[32] * 12), "zfs", raid="raid10", vdev_width=6).warnings
    assert "each mirror of 6 disks keeps 6 copies" in warning


def test_a_count_that_cannot_fill_the_vdevs_is_an_error_of_the_answer():
    table = {"filesystem": "zfs", "zfs": {"raid": "raidz-2", "vdev-width": 4}}
    assert DiskSetup.model_validate(table | {"select": {"count": 8}})
    with pytest.raises(ValidationError, match="6 disks do not divide into vdevs of 4"):
        DiskSetup.model_validate(table | {"select": {"count": 6}})


def test_disks_must_fill_their_vdevs_and_match_within_each(plan):
    with pytest.raises(SlipwayError, match="7 disks do not divide into vdevs of 3"):
        plan(disks_of(*[32] * 7), "zfs", raid="raidz-1", vdev_width=3)
    assert plan(disks_of(64, 64, 64, 32, 32, 32), "zfs", raid="raidz-1", vdev_width=3).prepare
    with pytest.raises(SlipwayError, match="differ by more than"):
        plan(disks_of(64, 64, 64, 64, 32, 32), "zfs", raid="raidz-1", vdev_width=3)


@pytest.mark.parametrize(
    ("raid", "message"),
    [("raid1", "no meaning"), ("raidz-3", "at least 5"), ("raidz-1", "do not divide")],
)
def test_a_width_that_cannot_work_is_an_error_of_the_answer(raid, message):
    with pytest.raises(ValidationError, match=message):
        setup(filesystem="zfs", zfs={"raid": raid, "vdev-width": 4}, disk_list=list("abcde"))


@pytest.mark.parametrize("kind", ["zfs", "lvm"])
def test_a_wide_mirror_is_a_warning(plan, kind):
    (warning,) = plan(disks_of(*[32] * 8), kind, raid="raid1").warnings
    assert "capacity of one disk" in warning


@pytest.mark.parametrize("kind", ["zfs", "btrfs"])
@pytest.mark.parametrize("raid", ["raid0", "raid10"])
def test_each_disk_that_the_first_one_limits_is_named(plan, kind, raid):
    disks = disks_of(100, 100, 800, 800)
    third, fourth = plan(disks, kind, raid=raid).warnings
    assert "88 % of /dev/vdc" in third and "88 % of /dev/vdd" in fourth
    assert third.endswith(f"{kind}.hdsize = 800")
    whole = plan(disks, kind, raid=raid, hdsize=800)
    assert whole.warnings == ()
    assert whole.disks[-1].partitions[-1].last_sector * 512 > 799 * 2**30


def test_a_btrfs_mirror_with_a_larger_first_disk_is_a_warning(plan):
    (warning,) = plan(disks_of(800, 100), "btrfs", raid="raid1").warnings
    assert "88 % of /dev/vda cannot be used" in warning
    assert plan(disks_of(200, 100, 100), "btrfs", raid="raid1").warnings == ()


def namespace(name, serial):
    return disk(name, serial=serial, wwn=f"eui.{name}", bus="nvme")


@pytest.mark.parametrize("kind", ["zfs", "btrfs", "lvm"])
@pytest.mark.parametrize("serial", ["S1", ""])
def test_namespaces_of_one_drive_are_no_mirror(plan, kind, serial):
    disks = [namespace("nvme0n1", serial), namespace("nvme0n2", serial)]
    (warning,) = plan(disks, kind, raid="raid1").warnings
    assert "/dev/nvme0n1 and /dev/nvme0n2 are namespaces" in warning


def test_namespaces_in_different_mirrors_are_fine():
    names = ["nvme0n1", "nvme1n1", "nvme0n2", "nvme1n2"]
    table = setup(filesystem="zfs", zfs={"raid": "raid10"}, disk_list=names)
    server = machine(*(namespace(name, name[:5]) for name in names))
    assert plan_storage(table, "none", server).warnings == ()


@pytest.mark.parametrize("bus", ["usb", "ata"])
@pytest.mark.parametrize(
    ("kind", "label"),
    [("iso9660", "SLIPWAY_0_2_0"), ("vfat", "SLIPWAY_0_2"), ("vfat", "VTOYEFI")],
)
def test_the_unmounted_medium_is_never_erased(bus, kind, label):
    medium = disk("sda", bus=bus, contents=(content("/dev/sda1", kind, label=label),))
    server = machine(medium, disk("sdb", 64))
    for name in ("sda", medium.serial):
        with pytest.raises(SlipwayError, match="holds the installation medium"):
            plan_storage(setup(disk_list=[name]), "selected", server)
    smallest = setup(select={"bus": ["usb", "ata"], "sort": "smallest"})
    assert [x.use for x in plan_storage(smallest, "selected", server).disks] == [
        "untouched",
        "system",
    ]
