"""A disk for Ceph is really partitioned, on a loop device, and the node learns its UUID."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import parted
import pytest

from agent.core.process import run
from agent.node import ceph
from installer.execute.ceph import write_ceph_config
from installer.execute.storage import partition
from installer.plan.model import WriteCephConfig
from installer.plan.storage.ceph import plan_ceph_partitions
from installer.plan.storage_actions import PartitionDisk, SetPartitionName
from tests.unit.installer.plan.storage.machines import disk

LABEL = b"bluestore block device\n"


@pytest.fixture
def device(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    # Without udev, the partitions get no device files.
    monkeypatch.setattr(partition, "wait_for_devices", lambda _devices: None)
    image = tmp_path / "disk"
    run(["truncate", f"--size={ceph.MIN_DISK_BYTES}", image])
    path = run(["losetup", "--find", "--show", "--partscan", image]).stdout.strip()
    # libparted remembers the size of an earlier test's device with this name.
    parted.getDevice(path).removeFromCache()
    yield path
    parted.getDevice(path).removeFromCache()
    run(["losetup", "--detach", path])


def install(device: str, target: Path) -> ceph.CephConfig:
    """Run the actions that concern the disk, and return the node's settings."""
    (target / "etc").mkdir(parents=True)
    (target / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
    (planned,) = plan_ceph_partitions([disk("sdb", 4)], 4096)["/dev/sdb"]
    partition.partition_disk(PartitionDisk(device=device, partitions=(planned,), mark="x"), target)
    action = WriteCephConfig(disks=(device,), network="10.9.0.0/24", monitor="10.9.0.9")
    write_ceph_config(action, target)
    partition.set_partition_name(
        SetPartitionName(device=device, number=1, name=planned.name), target
    )
    return ceph.parse((target / ceph.PATH.relative_to("/")).read_text())


def test_the_node_lists_the_new_partition(device: str, tmp_path: Path) -> None:
    config = install(device, tmp_path / "node")
    (part,) = json.loads(run(["sfdisk", "--json", device]).stdout)["partitiontable"]["partitions"]
    assert (part["type"].lower(), part["name"]) == (ceph.PARTITION_TYPE, ceph.PARTITION_NAME)
    assert [str(uuid) for uuid in config.disks] == [part["uuid"].lower()]
    assert (str(config.network), str(config.monitor)) == ("10.9.0.0/24", "10.9.0.9")


def test_nothing_of_an_earlier_osd_survives(device: str, tmp_path: Path) -> None:
    first = install(device, tmp_path / "first")
    with open(device, "r+b") as file:
        file.seek(ceph.MIB)
        file.write(LABEL * (10 * ceph.MIB // len(LABEL)))
    assert install(device, tmp_path / "second").disks != first.disks
    with open(device, "rb") as file:
        file.seek(ceph.MIB)
        assert not file.read(10 * ceph.MIB).strip(b"\0")
