"""Choosing disks: what answers mean, and what is refused before anything is written."""

from __future__ import annotations

from typing import Any

import pytest

from agent.core.errors import SlipwayError
from installer.answers.locations import DEFAULT_VOLUME_LABEL
from installer.inventory.disks import format_firmware_raid_reason
from installer.inventory.model import Disk
from installer.plan.disk_checks import find_unusable_reason, suggest_remedy
from installer.plan.disk_match import is_stable_name
from installer.plan.disk_selection import DiskSelection, select_disks
from tests.unit.installer.plan.storage.machines import content, disk, machine, setup

FLASH = disk("nvme0n1", gib=480, bus="nvme", model="FastCo 1", wwn="eui.01", links=())
SMALL = disk("sda", gib=32, model="Spin 1", rotational=True, wwn="0x5001")
LARGE = disk("sdb", gib=2000, model="Spin 2", rotational=True, wwn="0x5002")
ALL = (FLASH, SMALL, LARGE)


def _choose(*disks: Disk, wipe: str = "none", **table: Any) -> DiskSelection:
    return select_disks(setup(**table), wipe, machine(*(disks or ALL)))


def _names(choice: DiskSelection) -> list[str]:
    return [item.name for item in choice.system]


@pytest.mark.parametrize(
    "entry",
    [
        "sda",
        "/dev/sda",
        "SER-SDA",
        "QEMU_HARDDISK_SER-SDA",
        "0x5001",
        "/dev/disk/by-id/ata-QEMU_HARDDISK_SER-SDA",
        "ata-QEMU_HARDDISK_SER-SDA",
    ],
)
def test_a_disk_has_many_names(entry: str) -> None:
    assert _names(_choose(disk_list=[entry])) == ["sda"]


def test_both_serial_numbers_of_sas_disks_are_names() -> None:
    udev = {"ID_SERIAL_SHORT": "5000c50098000001", "SCSI_IDENT_SERIAL": "W4200AAA"}
    sas = disk("sda", serial="W4200AAA", bus="scsi", udev=udev)
    for number in udev.values():
        assert _names(_choose(sas, disk_list=[number])) == ["sda"]
        assert _names(_choose(sas, filter={"ID_SERIAL_SHORT": "5000c50098000001"})) == ["sda"]


def test_names_with_a_folder() -> None:
    array = disk("cciss/c0d0")
    assert _names(_choose(array, disk_list=["cciss/c0d0"])) == ["cciss/c0d0"]


def test_the_order_of_the_list_is_kept() -> None:
    table: dict[str, Any] = {
        "filesystem": "btrfs",
        "btrfs": {"raid": "raid0"},
        "disk_list": ["sdb", "sda"],
    }
    assert _names(_choose(**table)) == ["sdb", "sda"]


@pytest.mark.parametrize(
    ("table", "message"),
    [
        ({"disk_list": ["sdz"]}, "this server has no disk sdz"),
        (
            {"filesystem": "btrfs", "btrfs": {"raid": "raid0"}, "disk_list": ["sda", "SER-SDA"]},
            "SER-SDA means /dev/sda, which is already selected",
        ),
        ({"filter": {"ID_BUS": "scsi"}}, "no disk matches"),
        (
            {"filter": {"ID_BUS": "*"}},
            "3 disks match and one is wanted\n  Narrow it down to one of /dev/nvme0n1.*sda.*sdb",
        ),
        ({"select": {"rotational": True}}, "2 disks match and 1 is wanted"),
        ({"select": {"size": "> 1P"}}, "0 disks match and 1 are wanted"),
        (
            {"filesystem": "zfs", "zfs": {"raid": "raid1"}, "select": {"count": 4}},
            "3 disks match and 4 are wanted",
        ),
        (
            {"filesystem": "zfs", "zfs": {"raid": "raid1"}, "select": {"count": 2}},
            "3 disks match and 2 are wanted",
        ),
    ],
)
def test_what_does_not_choose_is_refused(table: dict[str, Any], message: str) -> None:
    with pytest.raises(SlipwayError, match=message):
        _choose(**table)


@pytest.mark.parametrize(
    ("select", "expected"),
    [
        ({"model": "FastCo*"}, ["nvme0n1"]),
        ({"bus": ["nvme", "usb"]}, ["nvme0n1"]),
        ({"rotational": False}, ["nvme0n1"]),
        ({"size": ">= 2T"}, ["sdb"]),
        ({"size": [">= 400GiB", "< 1T"]}, ["nvme0n1"]),
        ({"size": "= 32GiB"}, ["sda"]),
        ({"sort": "smallest"}, ["sda"]),
        ({"sort": "largest", "count": 1}, ["sdb"]),
        ({"sort": "name", "count": 1}, ["nvme0n1"]),
        ({"serial": "SER-SDB"}, ["sdb"]),
        ({"wwn": "0x*2"}, ["sdb"]),
        ({"name": "/dev/disk/by-id/*SDA"}, ["sda"]),
        ({"udev": {"ID_SERIAL": "*SDB"}}, ["sdb"]),
        ({"rotational": True, "not": {"model": "Spin 2"}}, ["sda"]),
        ({"any": [{"model": "nothing"}, {"size": "> 1T"}]}, ["sdb"]),
        ({"all": [{"rotational": True}, {"size": "< 1T"}]}, ["sda"]),
    ],
)
def test_conditions(select: dict[str, Any], expected: list[str]) -> None:
    assert _names(_choose(select=select)) == expected


def test_several_disks_in_the_order_asked_for() -> None:
    table: dict[str, Any] = {"filesystem": "btrfs", "btrfs": {"raid": "raid0"}}
    largest = _choose(select={"count": 2, "sort": "largest"}, **table)
    assert _names(largest) == ["sdb", "nvme0n1"]
    assert largest.reasons["/dev/sda"] == "matches select, but comes after the first 2"
    assert _names(_choose(select={"rotational": True}, **table)) == ["sda", "sdb"]


def test_all_means_all() -> None:
    lacking = disk("sdc", udev={"ID_BUS": "ata"})
    matching = disk("sdd", udev={"ID_BUS": "ata", "ID_VENDOR": "ACME"})
    table: dict[str, Any] = {"filter": {"ID_BUS": "ata", "ID_VENDOR": "*"}}
    assert _names(_choose(lacking, matching, filter_match="all", **table)) == ["sdd"]
    with pytest.raises(SlipwayError, match="2 disks match"):
        _choose(lacking, matching, filter_match="any", **table)


def test_every_disk_has_its_reason() -> None:
    stick = disk("sdx", in_use="holds the installation medium")
    tiny = disk("sdy", gib=1)
    locked = disk("sdz", read_only=True)
    choice = _choose(SMALL, LARGE, stick, tiny, locked, select={"size": "> 1T"})
    assert choice.reasons == {
        "/dev/sda": "does not match select",
        "/dev/sdb": "matches select",
        "/dev/sdx": "in use: holds the installation medium",
        "/dev/sdy": "smaller than 8 GiB",
        "/dev/sdz": "read-only",
    }


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ({"in_use": "mounted on /data"}, "mounted on /data"),
        ({"read_only": True}, "read-only"),
        ({"gib": 4}, "smaller than 8 GiB"),
    ],
)
def test_a_named_disk_that_cannot_be_used_is_an_error(values: Any, reason: str) -> None:
    with pytest.raises(SlipwayError, match=f"sda cannot be used: .*{reason}"):
        _choose(disk("sda", **values), disk_list=["sda"])


def test_two_disks_with_one_serial_number_are_refused() -> None:
    legs = [disk(name, serial="SAME", wwn="0x50") for name in ("sda", "sdb")]
    with pytest.raises(SlipwayError, match="SAME matches more than one disk"):
        _choose(*legs, disk_list=["SAME"])
    with pytest.raises(SlipwayError, match="have the same serial number SAME"):
        _choose(*legs, disk_list=["sda"])


def test_namespaces_of_one_controller_are_different_disks() -> None:
    spaces = [disk(f"nvme0n{n}", serial="SAME", wwn=f"eui.{n}") for n in (1, 2)]
    assert _names(_choose(*spaces, disk_list=["nvme0n2"])) == ["nvme0n2"]


def test_4kn_disks_start_with_uefi_only() -> None:
    native = disk("sda", logical_sector_bytes=4096)
    table = setup(disk_list=["sda"])
    assert select_disks(table, "none", machine(native, firmware="uefi")).system == (native,)
    with pytest.raises(SlipwayError, match="4096 bytes cannot be booted in BIOS mode"):
        select_disks(table, "none", machine(native, firmware="bios"))


USED = disk("sda", contents=(content("/dev/sda", "gpt"), content("/dev/sda1", label="home")))


@pytest.mark.parametrize("used", [USED, disk("sda", holders=("md127",))])
def test_data_is_refused_without_consent(used: Disk) -> None:
    with pytest.raises(SlipwayError, match="contain data"):
        _choose(used, disk_list=["sda"])
    with pytest.raises(SlipwayError, match="contain data"):
        _choose(used, select={"sort": "smallest"})


def test_the_refusal_says_what_is_there_and_what_to_add() -> None:
    with pytest.raises(SlipwayError) as refusal:
        _choose(USED, disk_list=["sda"])
    assert 'gpt on /dev/sda, ext4 on /dev/sda1 "home"' in str(refusal.value)
    assert 'wipe = "selected"' in str(refusal.value)


SPACES = tuple(
    disk(f"nvme0n{n}", bus="nvme", serial="SAME", wwn=f"eui.{n}", contents=(content("/dev/x"),))
    for n in (1, 2)
)
MIRROR: dict[str, Any] = {"filesystem": "btrfs", "btrfs": {"raid": "raid1"}}
POOL: dict[str, Any] = {"name": "bulk", "layout": "lvm-thin"}


@pytest.mark.parametrize(
    ("disks", "table"),
    [
        ((USED,), {"disk_list": ["sda"]}),
        # Disks that share a serial number.
        (SPACES, {"disk_list": ["nvme0n2"]}),
        ((*SPACES, disk("sda")), {"disk_list": ["nvme0n2", "sda"], **MIRROR}),
        # Only one of the disks carries data.
        ((USED, disk("sdb")), {"disk_list": ["sdb", "sda"], **MIRROR}),
        ((USED, disk("sdb")), {"select": {"count": 2}, **MIRROR}),
        ((disk("sda", serial="", links=(), udev={}, wwn="0x1", holders=("x",)),), {}),
        ((disk("sdb"), USED), {"disk_list": ["sdb"], "data": [{**POOL, "disk_list": ["sda"]}]}),
    ],
)
def test_what_the_refusal_proposes_works(disks: tuple[Disk, ...], table: dict[str, Any]) -> None:
    with pytest.raises(SlipwayError, match='add this line .*: wipe = "selected"$'):
        _choose(*disks, **table)
    assert _choose(*disks, wipe="selected", **table).system


STICK = disk("sda", gib=15, bus="usb", removable=True, udev={"ID_BUS": "usb"})
ANSWER = STICK.model_copy(update={"contents": (content("/dev/sda1", "vfat", label="slipway"),)})


@pytest.mark.parametrize(
    "table",
    [
        {"disk_list": ["sda"]},
        {"disk_list": ["SER-SDA"]},
        {"filter": {"ID_BUS": "usb"}},
        {"select": {"bus": "usb"}},
    ],
)
def test_the_stick_with_the_answer_is_never_taken(table: dict[str, Any]) -> None:
    with pytest.raises(SlipwayError, match="holds the answer file"):
        _choose(ANSWER, disk("sdb"), wipe="selected", **table)


def test_the_plan_tells_of_the_stick_with_the_answer() -> None:
    for table in ({"select": {"sort": "smallest"}}, {"disk_list": ["sdb"]}):
        choice = _choose(ANSWER, disk("sdb"), wipe="selected", **table)
        assert _names(choice) == ["sdb"]
        assert "holds the answer file" in choice.reasons["/dev/sda"]


@pytest.mark.parametrize(
    ("table", "expected"),
    [
        ({"select": {"sort": "smallest"}}, "sdb"),
        ({"filter": {"ID_BUS": "*"}}, "sdb"),
        ({"select": {"not": {"bus": "usb"}}}, "sdb"),
        ({"select": {"bus": "usb"}}, "sda"),
        ({"select": {"any": [{"bus": "usb"}, {"size": "> 1T"}]}}, "sda"),
        ({"select": {"serial": "SER-SDA"}}, "sda"),
        ({"filter": {"ID_BUS": "usb"}}, "sda"),
        ({"disk_list": ["sda"]}, "sda"),
    ],
)
def test_a_forgotten_stick_is_only_taken_when_it_is_meant(
    table: dict[str, Any], expected: str
) -> None:
    assert _names(_choose(STICK, disk("sdb"), **table)) == [expected]


def test_a_disk_in_a_hot_swap_bay_is_no_stick() -> None:
    assert _names(_choose(disk("sda", removable=True), select={"sort": "smallest"})) == ["sda"]


def _raid(name: str, kind: str = "ddf_raid_member", **values: Any) -> Disk:
    label = content(f"/dev/{name}", kind)
    return disk(name, contents=(label,), in_use=format_firmware_raid_reason(kind), **values)


def test_a_leftover_label_of_firmware_raid_is_cleared_with_consent() -> None:
    # The kernel makes a container of it, even of one disk.
    old = _raid("sda", holders=("md127",))
    assert _names(_choose(old, disk("sdb"), disk_list=["sda"], wipe="selected")) == ["sda"]
    with pytest.raises(SlipwayError, match="contain data"):
        _choose(old, disk("sdb"), disk_list=["sda"])


def test_a_firmware_raid_set_is_refused_with_the_way_on() -> None:
    with pytest.raises(SlipwayError, match="disk controller's setup.*wipefs --all /dev/sda"):
        _choose(_raid("sda"), _raid("sdb"), disk_list=["sda"], wipe="selected")


def test_every_disk_is_told_with_its_reason() -> None:
    found = (
        disk("sda", in_use="one of the paths to mpatha"),
        disk("sdb", gib=4),
        disk("zd0"),
        disk("sdc", holders=("sdd",), size_bytes=2**40),
        disk("sdd"),
        disk("sde", holders=("sdd",)),
    )
    described = ({"select": {"size": "> 9T"}}, {"filter": {"ID_MODEL": "x"}})
    for table in (*described, {"disk_list": ["y"]}):
        with pytest.raises(SlipwayError) as refusal:
            _choose(*found, **table)
        lines = str(refusal.value).splitlines()[1:]
        told = {line.split()[0]: line for line in lines}
        assert set(told) == {x.path for x in found}
        assert "one of the paths to mpatha" in told["/dev/sda"]
        assert "smaller than 8 GiB" in told["/dev/sdb"]
        assert "is backed by other disks" in told["/dev/zd0"]
        assert "is backed by /dev/sdc, /dev/sde" in told["/dev/sdd"]


def test_a_filter_that_fits_nothing_shows_what_there_is() -> None:
    boss = disk("nvme0n1", udev={"ID_MODEL": "Dell BOSS-N1"})
    with pytest.raises(SlipwayError, match='ID_MODEL is "Dell BOSS-N1", there is no ID_VENDOR'):
        _choose(boss, filter={"ID_MODEL": "Dell_BOSS-N1", "ID_VENDOR": "Dell"})


@pytest.mark.parametrize(
    "table",
    [
        {"disk_list": ["sda"]},
        {"disk_list": ["SER-SDA"]},
        {"disk_list": ["0x5001"]},
        {"disk_list": ["ata-QEMU_HARDDISK_SER-SDA"]},
        {"disk_list": ["/dev/disk/by-id/ata-QEMU_HARDDISK_SER-SDA"]},
        {"select": {"serial": "SER-SDA"}},
        {"select": {"serial": "SER-*"}},
        {"select": {"wwn": "0x5001"}},
        {"select": {"model": "QEMU HARDDISK"}},
        {"filter": {"ID_SERIAL": "QEMU_HARDDISK_SER-SDA"}},
        {"filter": {"ID_SERIAL": "*SDA"}},
        {"filter": {"ID_BUS": "ata"}},
    ],
)
def test_only_wipe_permits_erasing_data(table: dict[str, Any]) -> None:
    used = USED.model_copy(update={"wwn": "0x5001"})
    in_pool = {"disk_list": ["vda"], "data": [POOL | table]}
    for disks, keys in (((used,), table), ((used, disk("vda")), in_pool)):
        for wipe in ("none", "unfinished"):
            with pytest.raises(SlipwayError, match="/dev/sda: the selected disks contain data"):
                _choose(*disks, wipe=wipe, **keys)
        chosen = _choose(*disks, wipe="selected", **keys)
        assert used in (*chosen.system, *chosen.data.get("bulk", ()))


def test_a_place_is_no_identity() -> None:
    placed = USED.model_copy(update={"links": ("/dev/disk/by-path/pci-1",)})
    with pytest.raises(SlipwayError, match="contain data"):
        _choose(placed, disk_list=["/dev/disk/by-path/pci-1"])


def test_data_pools_take_what_the_node_leaves() -> None:
    pool = {"name": "bulk", "layout": "zfs", "zfs": {"raid": "raid0"}, "select": {"sort": "name"}}
    choice = _choose(disk_list=["sda"], data=[pool])
    assert [item.name for item in choice.data["bulk"]] == ["nvme0n1", "sdb"]
    with pytest.raises(SlipwayError, match="sda means /dev/sda, which is already selected"):
        _choose(disk_list=["sda"], data=[{"name": "x", "layout": "lvm-thin", "disk_list": ["sda"]}])


def test_an_extra_pool_may_be_smaller_than_a_node() -> None:
    pool: dict[str, Any] = {"name": "x", "layout": "lvm-thin"}
    for way in ({"disk_list": ["sdb"]}, {"select": {"sort": "name"}}):
        choice = _choose(disk("sda"), disk("sdb", gib=4), data=[pool | way])
        assert [item.name for item in choice.data["x"]] == ["sdb"]


@pytest.mark.parametrize(
    "kind", ["vfat", "exfat", "ntfs", "iso9660", "udf", "ext2", "ext3", "ext4", "xfs"]
)
@pytest.mark.parametrize("stick", [{"bus": "usb"}, {"bus": "mmc", "removable": True}, {}])
def test_what_may_hold_an_answer(kind: str, stick: dict[str, Any]) -> None:
    labelled = disk(
        "sdb", contents=(content("/dev/sdb1", kind, label=DEFAULT_VOLUME_LABEL),), **stick
    )
    holds = bool(stick) and kind != "xfs"
    assert (DEFAULT_VOLUME_LABEL in find_unusable_reason(labelled)) is holds
    assert ("serial number" in (suggest_remedy(labelled) or "")) is holds


@pytest.mark.parametrize(("system", "gib"), [(True, 8), (False, 1)])
def test_the_smallest_disks(system: bool, gib: int) -> None:
    assert find_unusable_reason(disk("sda", gib), system=system) == ""
    assert (
        find_unusable_reason(disk("sda", gib - 0.001), system=system) == f"smaller than {gib} GiB"
    )


def test_one_of_several_paths_is_refused_with_the_way_on() -> None:
    with pytest.raises(SlipwayError, match="set multipath = true"):
        _choose(disk("sda", in_use="one of 2 paths to a disk"))


@pytest.mark.parametrize(
    ("table", "reasons"),
    [
        ({"disk_list": ["sdb"]}, ("not named in disk-list", "named sdb in disk-list")),
        ({"select": {"name": "sdb"}}, ("does not match select", "matches select")),
        (
            {"select": {"sort": "largest"}},
            ("matches select, but comes after the first 1", "matches select, largest first"),
        ),
    ],
)
def test_why_a_disk_is_taken_and_why_not(table: dict[str, Any], reasons: tuple[str, str]) -> None:
    assert tuple(_choose(disk("sda"), disk("sdb", 64), **table).reasons.values()) == reasons


def test_a_refusal_describes_disks_of_which_little_is_known() -> None:
    bare = disk("sda", size_bytes=10**10, model="", serial="", bus="", links=(), udev={})
    with pytest.raises(SlipwayError) as refused:
        _choose(bare, disk("sdb", size_bytes=2 * 10**10), select={"name": "sd*", "count": 1})
    assert refused.value.where == "disk-setup.select"
    assert str(refused.value.hint).endswith(
        "/dev/sda (unknown model, serial unknown, unknown bus, 10.0 GB), "
        "/dev/sdb (QEMU HARDDISK, serial SER-SDB, ata, 20.0 GB)"
    )
    with pytest.raises(SlipwayError, match="There are no disks"):
        select_disks(setup(), "none", machine())


def test_a_link_to_a_place_is_no_stable_name() -> None:
    place = "pci-0000:00:1f.2-ata-1"
    assert not is_stable_name(disk("sda", links=(f"/dev/disk/by-path/{place}",)), place)


def test_a_disk_that_is_not_named_is_told_with_what_it_lies_on() -> None:
    choice = _choose(disk("sda"), disk("sdb", holders=("md0",)), disk("md0"))
    assert choice.reasons["/dev/md0"] == "is backed by /dev/sdb"
