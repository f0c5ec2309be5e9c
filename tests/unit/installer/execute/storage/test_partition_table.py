"""Partition tables that libparted really writes, to image files, read back with sfdisk."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from installer.execute.storage.partition import set_partition_name, write_partition_table
from installer.plan.storage.partitions import plan_system_partitions
from installer.plan.storage_actions import PartitionType, SetPartitionName
from tests.unit.installer.plan.storage.machines import GIB, disk


@pytest.fixture
def image(tmp_path: Path) -> Path:
    path = tmp_path / "disk"
    with path.open("wb") as file:
        file.truncate(10 * GIB)
    return path


# What sfdisk calls the type of each partition.
NAMES = {
    "bios-boot": "BIOS boot",
    "esp": "EFI System",
    "lvm": "Linux LVM",
    "raid": "Linux RAID",
    "zfs": "Solaris /usr & Apple ZFS",
    "linux": "Linux filesystem",
}


@pytest.mark.parametrize("system", ["lvm", "raid", "zfs", "linux"])
def test_the_table_is_the_planned_one(image: Path, system: PartitionType) -> None:
    planned = plan_system_partitions(disk("sda", gib=10), system, 10 * 2**20)

    write_partition_table(str(image), planned)

    table = json.loads(run(["sfdisk", "--json", image]).stdout)["partitiontable"]
    assert table["label"] == "gpt"
    lines = run(["sfdisk", "--label", "gpt", "--list-types"]).stdout.splitlines()
    names = dict(line.split(maxsplit=1) for line in lines if line.count("-") >= 4)
    written = [
        (part["start"], part["start"] + part["size"] - 1, names[part["type"]], part["name"])
        for part in table["partitions"]
    ]
    assert written == [
        (part.first_sector, part.last_sector, NAMES[part.type], part.name) for part in planned
    ]
    assert [part.number for part in planned] == [1, 2, 3]
    assert "No errors detected" in run(["sfdisk", "--verify", image]).stdout


def test_a_partition_gets_its_name_at_the_end(image: Path) -> None:
    planned = plan_system_partitions(disk("sda", gib=10), "lvm", 10 * 2**20)
    write_partition_table(
        str(image), [*planned[:-1], planned[-1].model_copy(update={"name": "unfinished"})]
    )
    before = json.loads(run(["sfdisk", "--json", image]).stdout)["partitiontable"]["partitions"]
    assert [part["name"] for part in before] == ["bios-boot", "esp", "unfinished"]
    set_partition_name(SetPartitionName(device=str(image), number=3, name="system"), image)
    after = json.loads(run(["sfdisk", "--json", image]).stdout)["partitiontable"]["partitions"]
    assert after == [*before[:-1], before[-1] | {"name": "system"}]


def test_the_id_of_a_node_is_never_that_of_another(image: Path) -> None:
    """The netboot server erases none but that which a person has given up."""
    found = set()
    for _ in range(2):
        write_partition_table(
            str(image), plan_system_partitions(disk("sda", gib=10), "lvm", 10 * 2**20)
        )
        table = json.loads(run(["sfdisk", "--json", image]).stdout)["partitiontable"]
        found.add(table["partitions"][-1]["uuid"])
    assert len(found) == 2


def test_partitions_beyond_the_disk_are_refused(image: Path) -> None:
    planned = plan_system_partitions(disk("sda", gib=11), "lvm", 11 * 2**20)
    with pytest.raises(SlipwayError, match="cannot be partitioned"):
        write_partition_table(str(image), planned)
