"""An installation that was cut off is no data: the same answer begins it again."""

from __future__ import annotations

from typing import Any

import pytest

from agent.core.errors import SlipwayError
from agent.node.disk.install_marker import UNFINISHED
from installer.inventory.model import Disk, Inventory
from installer.plan.install_marker import MAX_ATTEMPTS
from installer.plan.model import InstallationPlan
from installer.plan.planner import make_plan
from installer.plan.storage_actions import (
    CreateZpool,
    MakeFilesystem,
    PartitionDisk,
    SetPartitionName,
    StoragePreflight,
    WipeDisk,
)
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import STATIC, nic
from tests.unit.installer.plan.storage.machines import content, disk, machine

DATA = {"layout": "lvm-thin", "name": "bulk", "disk-list": ["sdb"]}
MIRROR = {"filesystem": "zfs", "zfs": {"raid": "raid1"}, "disk-list": ["sda", "sdb"]}


def computer(*disks: Disk, uuid: str = "1") -> Inventory:
    found = {"interfaces": (nic(1),), "dmi": {"product_uuid": uuid}}
    return machine(*disks).model_copy(update=found)


def plan(inventory: Inventory, **keys: Any) -> InstallationPlan:
    return make_plan(load(MINIMAL | {"network": STATIC} | keys).answer, inventory)


def mark_of(made: InstallationPlan) -> str:
    (mark,) = {x.mark for x in made.actions if isinstance(x, PartitionDisk)}
    return mark


def cut_off(name: str, mark: str) -> Disk:
    """A disk as the next start finds it."""
    assert mark.startswith(UNFINISHED) and len(mark) <= 36
    left = (content(f"/dev/{name}", "gpt"), content(f"/dev/{name}3", "LVM2_member"))
    return disk(name, contents=left, unfinished=mark.removeprefix(UNFINISHED))


def test_disks_are_marked_until_the_very_last_actions() -> None:
    made = plan(computer(disk("sda"), disk("sdb")), **{"disk-setup": MIRROR})
    names = [SetPartitionName(device=f"/dev/{x}", number=3, name="system") for x in ("sda", "sdb")]
    assert list(made.actions[-2:]) == names
    extra = MINIMAL["disk-setup"] | {"data": [DATA]}
    made = plan(computer(disk("sda"), disk("sdb")), **{"disk-setup": extra})
    assert made.actions[-1] == SetPartitionName(device="/dev/sdb", number=1, name="data")


def test_the_same_answer_begins_again_and_gives_up_after_some_tries() -> None:
    found = computer(disk("sda"))
    marks = []
    for _ in range(MAX_ATTEMPTS):
        marks.append(mark_of(plan(found)))
        found = computer(cut_off("sda", marks[-1]))
    assert len(set(marks)) == MAX_ATTEMPTS
    with pytest.raises(SlipwayError, match="started 5 times"):
        plan(found)
    assert plan(found, wipe="selected")


def test_nobody_else_takes_it_for_an_empty_disk() -> None:
    cut = cut_off("sda", mark_of(plan(computer(disk("sda")))))
    assert plan(computer(cut))
    others: tuple[tuple[str, dict[str, Any]], ...] = (
        ("2", {}),
        ("1", {"global": MINIMAL["global"] | {"fqdn": "node2.example.com"}}),
    )
    for uuid, keys in others:
        with pytest.raises(SlipwayError, match="contain data"):
            plan(computer(cut, uuid=uuid), **keys)
    # What else the node was to have may have data of somebody.
    used = disk("sdb", contents=(content("/dev/sdb"),))
    begun = cut_off(
        "sda", mark_of(plan(computer(disk("sda"), disk("sdb")), **{"disk-setup": MIRROR}))
    )
    with pytest.raises(SlipwayError, match="/dev/sdb: the selected disks contain data"):
        plan(computer(begun, used), **{"disk-setup": MIRROR})


def test_a_try_that_may_erase_nothing_else() -> None:
    named = {"disk-setup": MINIMAL["disk-setup"] | {"disk-list": ["SER-SDA"]}}
    cut = cut_off("sda", mark_of(plan(computer(disk("sda")), **named)))
    assert plan(computer(cut), wipe="unfinished", **named)
    finished = cut.model_copy(update={"unfinished": ""})
    for wipe in ("none", "unfinished"):
        with pytest.raises(SlipwayError, match="contain data"):
            plan(computer(finished), wipe=wipe, **named)


def test_where_reports_go_does_not_matter() -> None:
    marks = {
        mark_of(plan(computer(disk("sda")), webhook={"url": "https://a.example", "token": token}))
        for token in ("one", "two")
    }
    assert len(marks) == 1


def test_everything_is_tried_before_the_first_disk_is_cleared() -> None:
    for table, modules, kinds in (
        (MINIMAL["disk-setup"], ("vfat", "dm-thin-pool", "ext4"), [MakeFilesystem] * 2),
        (MIRROR, ("vfat", "zfs"), [MakeFilesystem, CreateZpool]),
        (
            {"filesystem": "xfs", "lvm": {"raid": "raid1"}, "disk-list": ["sda", "sdb"]},
            ("vfat", "raid1", "dm-thin-pool", "xfs"),
            [MakeFilesystem] * 2,
        ),
    ):
        first, second, *_ = plan(
            computer(disk("sda"), disk("sdb")), **{"disk-setup": table}
        ).actions
        assert isinstance(first, StoragePreflight) and isinstance(second, WipeDisk)
        assert first.modules == modules
        assert [type(action) for action in first.tried] == kinds


@pytest.mark.parametrize("key", ["product_uuid", "product_serial"])
def test_either_of_its_numbers_tells_a_computer_from_others(key: str) -> None:
    computers = (computer(disk("sda")).model_copy(update={"dmi": {key: x}}) for x in "12")
    assert len({mark_of(plan(one)) for one in computers}) == 2
