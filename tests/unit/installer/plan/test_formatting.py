"""Every action has words of its own."""

from __future__ import annotations

from typing import get_args

import pytest

from agent.core.sizes import format_binary_size
from installer.plan.formatting import (
    ACTION_TITLES,
    format_action,
    format_installation_plan,
)
from installer.plan.model import CopyLog, PlanAction
from installer.plan.planner import make_plan
from installer.plan.storage_actions import MakeFilesystem, PartitionDisk
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import STATIC, nic
from tests.unit.installer.plan.storage.machines import content, disk, machine

KINDS = [model.model_fields["kind"].default for model in get_args(get_args(PlanAction)[0])]


def test_every_kind_of_action_has_a_title() -> None:
    assert set(ACTION_TITLES) == set(KINDS)
    assert all(ACTION_TITLES.values())


def test_fields_are_filled_in() -> None:
    action = MakeFilesystem(filesystem="ext4", devices=("/dev/a", "/dev/b"))
    assert format_action(action) == "make ext4 on /dev/a /dev/b"
    assert format_action(CopyLog(path="/x")) == "keep the installer's log in /x"
    assert format_action(PartitionDisk(device="/dev/a", partitions=())).endswith("/dev/a")


@pytest.mark.parametrize(
    ("size", "text"),
    [
        (512, "512 B"),
        (1023, "1023 B"),
        (1024, "1 KiB"),
        (1024**3, "1 GiB"),
        (20 * 1024**3, "20 GiB"),
        (int(999.6 * 1024**2), "1000 MiB"),
        (2 * 1024**4, "2 TiB"),
    ],
)
def test_sizes_are_binary(size: int, text: str) -> None:
    assert format_binary_size(size) == text


def test_what_a_person_confirms() -> None:
    """Above all, which disks are erased and what is on them."""
    old = disk("sda", 100, contents=(content("/dev/sda1", "ntfs", label="Photos"),), wwn="0x5")
    inventory = machine(old, disk("sdb", 4000, model="", serial="")).model_copy(
        update={"interfaces": (nic(1),), "cpu_virtualization": False}
    )
    answer = load(MINIMAL | {"network": STATIC, "wipe": "selected"}).answer
    lines = format_installation_plan(make_plan(answer, inventory)).splitlines()
    assert lines[0] == "Plan for node1.example.com"
    assert any(line.startswith("  warning: hardware virtualization is") for line in lines)
    disks = lines[lines.index("Disks") + 1 : lines.index("Actions") - 1]
    assert disks == [
        "  /dev/sda  100 GiB  QEMU HARDDISK, serial SER-SDA, WWN 0x5: ERASED, system disk",
        "    named sda in disk-list",
        '    now: ntfs "Photos" on /dev/sda1',
        "    new: /dev/sda1  1007 KiB  bios-boot",
        "    new: /dev/sda2  512 MiB  esp",
        "    new: /dev/sda3  99.5 GiB  lvm",
        "  /dev/sdb  3.91 TiB  no identity: left alone",
        "    not named in disk-list",
    ]
    actions = lines[lines.index("Actions") + 1 : lines.index("Files") - 1]
    assert actions[1] == "   2. clear every signature on /dev/sda"
    assert actions[-2] == f"  {len(actions) - 1:2}. write everything out"
    assert "  0644 /etc/localtime -> /usr/share/zoneinfo/Europe/Vienna" in lines
    assert lines[-1] == "Then the server will reboot."
