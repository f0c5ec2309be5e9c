"""What replacing a disk runs and writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import ProcessResult, run
from agent.node import config
from agent.node.boot.partition import BIOS_BOOT_TYPE, ESP_TYPE
from agent.node.disk import devices, execute, progress, wipe
from agent.node.disk.execute import (
    find_by_id_path,
    render_sfdisk_script,
    replace_member,
    save_esp_uuids,
    wipe_and_partition_disk,
)
from agent.node.disk.model import ArrayMember, DiskArray, PartitionEntry, WriteTable
from agent.node.disk.query import read_partition_table

NODE = """fqdn = "node1.example.org"

[storage]
kind = "zfs"
dataset = "rpool/data"

[boot]
esps = ["AAAA-0001", "BBBB-0002"]
kernel_parameters = ["ro"]
"""


def test_the_configuration_names_the_new_esp(tmp_path: Path) -> None:
    path = tmp_path / "node.toml"
    path.write_text(NODE)
    save_esp_uuids(("AAAA-0001", "CCCC-0003"), path)
    assert path.read_text() == NODE.replace("BBBB-0002", "CCCC-0003")
    assert config.load(path).boot.esps == ("AAAA-0001", "CCCC-0003")


def test_a_configuration_of_another_form_is_not_changed(tmp_path: Path) -> None:
    path = tmp_path / "node.toml"
    other = NODE.replace("esps =", '"esps" =')
    path.write_text(other)
    with pytest.raises(SlipwayError, match="was not found"):
        save_esp_uuids(("AAAA-0001",), path)
    assert path.read_text() == other


def test_sfdisk_makes_the_same_table_on_another_disk(tmp_path: Path) -> None:
    """The first partition begins before the first mebibyte."""
    slots = (
        PartitionEntry(1, 34, 2014, BIOS_BOOT_TYPE, "bios-boot"),
        PartitionEntry(2, 2048, 131072, ESP_TYPE, "esp"),
        PartitionEntry(5, 133120, 40000, "6a898cc3-1dd2-11b2-99a6-080020736631", 'the "rest", ö'),
    )
    disk = tmp_path / "disk"
    with disk.open("wb") as file:
        file.truncate(100 << 20)
    run(["sfdisk", "--quiet", disk], input=render_sfdisk_script(slots))
    assert read_partition_table(str(disk)) == slots


def test_old_labels_are_cleared_where_the_new_partitions_come(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    done: list[str] = []

    def run(argv: list[str], **_: object) -> ProcessResult:
        done.append(" ".join(argv))
        return ProcessResult(tuple(argv), 0, str(64 * 2**20), "")

    for module in (execute, wipe, devices):
        monkeypatch.setattr(module, "run", run)
    slots = (PartitionEntry(1, 8192, 131072, "t", "data"),)
    wipe_and_partition_disk(WriteTable("/dev/sdc", slots, ("/dev/sdc9",), 512))
    zeroed = [
        tuple(int(word.partition("=")[2]) // 2**20 for word in line.split()[2:4])
        for line in done
        if line.startswith("blkdiscard")
    ]
    # Offset and length in MiB: the old partition, the disk, the new partition.
    ends = [(0, 16), (48, 16)]
    assert zeroed == [*ends, *ends, (4, 16), (52, 16)]
    assert done.index("sfdisk --quiet --wipe always --wipe-partitions always /dev/sdc") > 5


def test_the_stable_name_can_be_read(tmp_path: Path) -> None:
    device = tmp_path / "sdb3"
    device.touch()
    for name in ("wwn-0x5000-part3", "ata-MODEL_SERIAL-part3"):
        (tmp_path / name).symlink_to(device)
    assert find_by_id_path(str(device), tmp_path) == str(tmp_path / "ata-MODEL_SERIAL-part3")
    assert find_by_id_path("/dev/sdc3", tmp_path) == "/dev/sdc3"


def test_a_copy_of_btrfs_that_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    def run(argv: list[str]) -> ProcessResult:
        raise CommandFailed(tuple(argv), 1, "target device smaller than source device")

    monkeypatch.setattr(execute, "run", run)
    monkeypatch.setattr(progress, "read_btrfs_progress", lambda place: 0.0)
    with pytest.raises(CommandFailed, match="smaller than source"):
        replace_member(DiskArray("btrfs", "/", (), "raid1"), OLD, "/dev/sdc3")


GONE = ArrayMember("22", "", "", good=False)
OLD = ArrayMember("22", "/dev/sdb3", "/dev/sdb", good=True)


@pytest.mark.parametrize(
    ("group", "member", "commands"),
    [
        (
            DiskArray("zfs", "rpool", ()),
            GONE,
            ["zpool replace rpool 22 /dev/sdc3"],
        ),
        (
            DiskArray("md", "/dev/md127", ()),
            GONE,
            ["mdadm --manage /dev/md127 --add /dev/sdc3"],
        ),
        (
            DiskArray("md", "/dev/md127", ()),
            OLD,
            [
                "wait for /dev/md127",
                "mdadm --manage /dev/md127 --add /dev/sdc3",
                "mdadm --manage /dev/md127 --replace /dev/sdb3 --with /dev/sdc3",
                "mdadm --wait /dev/md127",
                "mdadm --manage /dev/md127 --remove /dev/sdb3",
            ],
        ),
        (
            DiskArray("btrfs", "/", (), "raid1"),
            GONE,
            [
                "btrfs replace start -B -f 22 /dev/sdc3 /",
                "btrfs balance start --force -dconvert=raid1,soft -mconvert=raid1,soft "
                "-sconvert=raid1,soft /",
            ],
        ),
        (
            DiskArray("btrfs", "/", (), "single"),
            OLD,
            ["btrfs replace start -B -f 22 /dev/sdc3 /"],
        ),
    ],
)
def test_a_member_is_replaced(
    group: DiskArray, member: ArrayMember, commands: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    done: list[str] = []

    def run(argv: list[str], **_: object) -> ProcessResult:
        done.append(" ".join(argv))
        return ProcessResult(tuple(argv), 0, "", "")

    monkeypatch.setattr(execute, "run", run)
    monkeypatch.setattr(progress, "report_percentages", lambda percent: None)
    monkeypatch.setattr(progress, "wait_for_md_sync", lambda x: done.append(f"wait for {x}"))
    replace_member(group, member, "/dev/sdc3")
    assert done == commands


def test_a_failed_balance_is_an_error_only_if_the_old_disk_was_missing(monkeypatch):
    def run(argv):
        if "balance" in argv:
            raise CommandFailed(tuple(argv), 1, "No space left on device")

    warnings = []
    monkeypatch.setattr(execute, "run", run)
    monkeypatch.setattr(execute, "report_output", warnings.append)
    monkeypatch.setattr(progress, "report_percentages", lambda percent: None)
    group = DiskArray("btrfs", "/", (), "raid1")
    with pytest.raises(SlipwayError, match="the disk is replaced, but") as caught:
        replace_member(group, GONE, "/dev/sdc3")
    assert "No space left" in caught.value.hint and "run: btrfs balance start" in caught.value.hint
    replace_member(group, OLD, "/dev/sdc3")
    assert warnings == [f"slipway disk: {caught.value}"]
