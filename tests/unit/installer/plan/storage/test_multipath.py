"""A LUN with several paths as the system disk."""

import pytest
from pydantic import ValidationError

from agent.core.errors import SlipwayError
from installer.inventory.model import ExistingVolumeGroup
from installer.plan.storage import plan_storage
from tests.unit.installer.plan.storage.machines import content, disk, machine, setup

WWN, WWID = "0x600a098012345678", "3600a098012345678"
LUN = setup(disk_list=[WWN], multipath=True)


def path(name, gib=64, **values):
    identity = {"serial": "LUN1", "wwn": WWN, "bus": "fc", "udev": {"ID_SERIAL": WWID}, "links": ()}
    return disk(name, gib, attachment="fabric", **identity | values)


def test_one_readable_path_is_installed_and_the_others_are_detached():
    passive = path("sda", in_use="cannot be read: Input/output error")
    plan = plan_storage(LUN, "", machine(passive, path("sdb"), path("sdc"), disk("sdd")))
    assert plan.prepare[0].devices == ("/dev/sda", "/dev/sdc")
    assert [x.device for x in plan.prepare if x.kind == "wipe-disk"] == ["/dev/sdb"]
    assert plan.kernel_root[-1] == f"slipway.multipath={WWID}" and not plan.warnings
    assert "only one path" in plan_storage(LUN, "", machine(path("sda"))).warnings[-1]


def test_an_old_node_on_the_lun_is_replaced_whichever_path_lvm_names():
    paths = (
        path(
            x,
            partitions=(f"/dev/{x}3",),
            contents=(content(f"/dev/{x}3", "LVM2_member"),),
            holders=holders,
        )
        for x, holders in (("sda", ()), ("sdb", ("pve-root",)))
    )
    groups = (ExistingVolumeGroup(name="pve", uuid="1", devices=("/dev/sda3",)),)
    inventory = machine(*paths).model_copy(update={"volume_groups": groups})
    detach, wipe, *_ = plan_storage(LUN, "selected", inventory).prepare
    assert (detach.devices, wipe.device) == (("/dev/sda",), "/dev/sdb")
    with pytest.raises(SlipwayError, match="contain data"):
        plan_storage(setup(disk_list=["sda"], multipath=True), "", inventory)


@pytest.mark.parametrize(
    "disks, reason",
    [
        ((path("sda"), path("sdb", 32)), "not paths to one LUN"),
        ((path("sda"), path("sdb", serial="LUN2")), "not paths to one LUN"),
        ((path("sda"), path("sdb", udev={"ID_SERIAL": "other"})), "not paths to one LUN"),
        ((path("sda"), path("sdb", in_use="mounted on /mnt")), "sdb is in use"),
        ((path("nvme0n1"),), "not a SCSI disk"),
        ((disk("sda"),), "has no disk"),
    ],
)
def test_what_is_not_certainly_one_free_lun_is_refused(disks, reason):
    with pytest.raises(SlipwayError, match=reason):
        plan_storage(LUN, "selected", machine(*disks))


def test_multipath_must_be_asked_for_and_needs_lvm():
    for name in (WWN, "sda"):
        with pytest.raises(SlipwayError, match="multipath = true"):
            plan_storage(setup(disk_list=[name]), "", machine(path("sda"), path("sdb")))
    with pytest.raises(ValidationError, match="ext4 or xfs"):
        setup(multipath=True, filesystem="zfs", zfs={"raid": "raid0"})
