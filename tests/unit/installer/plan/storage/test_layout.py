"""Names and ids that plans give to disks and to what is made on them."""

from __future__ import annotations

import pytest

from agent.node.boot.partition import partition_device
from installer.plan.storage.layout import (
    derive_fat_volume_id,
    derive_uuid,
    stable_disk_path,
    stable_partition_path,
)
from installer.plan.storage.partitions import (
    LARGE_DISK_KIB,
    LARGE_ESP_MIB,
    SMALL_ESP_MIB,
    esp_size_mib,
    plan_data_partitions,
)
from tests.unit.installer.plan.storage.machines import disk

BY_ID = "/dev/disk/by-id"


@pytest.mark.parametrize(
    ("links", "serial", "expected"),
    [
        ((f"{BY_ID}/ata-X_1", f"{BY_ID}/wwn-0x5000"), "X_1", f"{BY_ID}/ata-X_1"),
        ((f"{BY_ID}/wwn-0x5000", "/dev/disk/by-path/pci-1"), "", f"{BY_ID}/wwn-0x5000"),
        (
            # The shorter one is there for all namespaces of the controller.
            (f"{BY_ID}/nvme-X_1", f"{BY_ID}/nvme-X_1_2", f"{BY_ID}/nvme-eui.01"),
            "X_1_2",
            f"{BY_ID}/nvme-X_1_2",
        ),
        (("/dev/disk/by-path/pci-1",), "", "/dev/disk/by-path/pci-1"),
        ((), "", "/dev/sda"),
    ],
)
def test_the_most_stable_name(links: tuple[str, ...], serial: str, expected: str) -> None:
    found = disk("sda", links=links, udev={"ID_SERIAL": serial})
    assert stable_disk_path(found) == expected
    assert stable_disk_path(found.model_copy(update={"links": links[::-1]})) == expected


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("/dev/sda", "/dev/sda3"),
        ("/dev/nvme0n1", "/dev/nvme0n1p3"),
        ("/dev/mmcblk0", "/dev/mmcblk0p3"),
        ("/dev/cciss/c0d0", "/dev/cciss/c0d0p3"),
        ("/dev/vda", "/dev/vda3"),
    ],
)
def test_partitions_are_called_as_the_kernel_does(name: str, expected: str) -> None:
    assert partition_device(name, 3) == expected


def test_a_partition_goes_with_its_disks_link() -> None:
    (data,) = plan_data_partitions(disk("sda"), "zfs", 32 * 2**20)
    assert stable_partition_path(disk("sda"), data) == f"{BY_ID}/ata-QEMU_HARDDISK_SER-SDA-part1"
    assert stable_partition_path(disk("sda", links=()), data) == "/dev/sda1"


def test_ids_go_with_the_disk_and_not_with_its_place() -> None:
    here = disk("sda")
    moved = here.model_copy(update={"name": "sdb", "path": "/dev/sdb"})
    assert derive_fat_volume_id(here) == derive_fat_volume_id(moved)
    assert derive_fat_volume_id(here) != derive_fat_volume_id(disk("sdb"))
    assert derive_uuid([here], "root") == derive_uuid([moved], "root")
    assert derive_uuid([here], "root") != derive_uuid([here], "data")
    assert derive_uuid([here], "root") != derive_uuid([here, disk("sdb")], "root")


@pytest.mark.parametrize("opaque", ["wwn-0x5", "nvme-eui.1", "nvme-nvme.1", "nvme-uuid.1"])
def test_a_name_that_people_can_read_comes_first(opaque: str) -> None:
    links = (f"/dev/disk/by-id/{opaque}", "/dev/disk/by-id/x-model_serial")
    assert stable_disk_path(disk("sda", links=links, udev={})) == links[1]


@pytest.mark.parametrize(("more", "mib"), [(0, SMALL_ESP_MIB), (1024, LARGE_ESP_MIB)])
def test_where_a_disk_begins_to_be_large(more: int, mib: int) -> None:
    assert esp_size_mib(disk("sda", size_bytes=LARGE_DISK_KIB * 1024 + more)) == mib
