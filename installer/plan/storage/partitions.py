"""Calculate the partition boundaries of a disk.

All system disks have the same layout, so that any of them can replace another: a BIOS boot
partition within the first MiB, an EFI system partition (ESP), and the system partition. The sizes
follow the Proxmox installer.
"""

from __future__ import annotations

from collections.abc import Sequence

from agent.core.errors import SlipwayError
from agent.node.boot.partition import partition_device
from agent.node.disk.install_marker import FINISHED
from installer.inventory.disks import ESP_PARTITION_NAME
from installer.inventory.model import Disk
from installer.plan.disk_checks import MINIMUM_SYSTEM_DISK_GIB
from installer.plan.storage_actions import Partition, PartitionType

KIB_PER_GIB = 2**20
MIB = 2**20
# Disks above this size get the large ESP; it holds every kernel with its initrd.
LARGE_DISK_KIB = 100 * KIB_PER_GIB
LARGE_ESP_MIB = 1024
SMALL_ESP_MIB = 512
# GPT's header and table at the disk's start take 34 sectors of 512 bytes. What is left before the
# first mebibyte is for GRUB in BIOS mode.
BIOS_BOOT_SECTORS = (34, 2047)


def disk_limit_kib(hdsize_gib: float | None, disks: Sequence[Disk]) -> int:
    """Return the space to use on each disk: hdsize, or the size of the first disk."""
    return disks[0].size_bytes // 1024 if hdsize_gib is None else int(hdsize_gib * KIB_PER_GIB)


def cap_disk_size_kib(disk: Disk, limit: int) -> int:
    """Return the disk's size, capped at `limit` KiB."""
    return min(disk.size_bytes // 1024, limit)


def esp_size_mib(disk: Disk) -> int:
    """Return the ESP size, which depends on the whole disk's size and not on hdsize."""
    return LARGE_ESP_MIB if disk.size_bytes // 1024 > LARGE_DISK_KIB else SMALL_ESP_MIB


def calculate_space_after_esp_kib(disk: Disk, limit: int) -> int:
    """Return the space after the ESP, which the Proxmox size calculation starts from.

    The real partition is up to 1 MiB smaller, because it ends before the backup GPT.
    """
    return cap_disk_size_kib(disk, limit) - (esp_size_mib(disk) + 1) * 1024


def plan_system_partitions(
    disk: Disk, system_type: PartitionType, limit: int
) -> tuple[Partition, ...]:
    """Return the partitions of a system disk: BIOS boot (except on 4Kn disks), ESP and system.

    Raises:
        SlipwayError: Less than MINIMUM_SYSTEM_DISK_GIB would be used.
    """
    _check_size(disk, limit)
    esp_end_mib = 1 + esp_size_mib(disk)
    per_mib = MIB // disk.logical_sector_bytes
    end = _end_mib(disk, limit) * per_mib
    ranges: list[tuple[PartitionType, str, int, int]] = [
        ("esp", ESP_PARTITION_NAME, per_mib, esp_end_mib * per_mib - 1),
        (system_type, FINISHED, esp_end_mib * per_mib, end - 1),
    ]
    if disk.logical_sector_bytes == 512:
        ranges.insert(0, ("bios-boot", "bios-boot", *BIOS_BOOT_SECTORS))
    return tuple(_partition(disk, index, *range) for index, range in enumerate(ranges, start=1))


def plan_data_partitions(disk: Disk, data_type: PartitionType, limit: int) -> tuple[Partition, ...]:
    """Return the single partition of a data pool's disk."""
    per_mib = MIB // disk.logical_sector_bytes
    end = _end_mib(disk, limit) * per_mib
    return (_partition(disk, 1, data_type, "data", per_mib, end - 1),)


def partition_size_kib(disk: Disk, partition: Partition) -> int:
    """The partition's size in whole KiB."""
    sectors = partition.last_sector - partition.first_sector + 1
    return sectors * disk.logical_sector_bytes // 1024


def _check_size(disk: Disk, limit: int) -> None:
    used_kib = cap_disk_size_kib(disk, limit)
    if used_kib < MINIMUM_SYSTEM_DISK_GIB * KIB_PER_GIB:
        raise SlipwayError(
            f"{used_kib / KIB_PER_GIB:.1f} GiB are too small for a node",
            where=disk.path,
            hint=f"Choose a disk, and a hdsize, of at least {MINIMUM_SYSTEM_DISK_GIB} GiB.",
        )


def _end_mib(disk: Disk, limit: int) -> int:
    """Where the last partition ends, in MiB from the disk's start, never in the backup GPT."""
    # The backup GPT: one header and 16 KiB of table.
    backup_bytes = disk.logical_sector_bytes + 16 * 1024
    disk_end_mib = (disk.size_bytes - backup_bytes) // MIB
    return min(disk_end_mib, cap_disk_size_kib(disk, limit) // 1024)


def _partition(
    disk: Disk, number: int, type: PartitionType, name: str, first_sector: int, last_sector: int
) -> Partition:
    return Partition(
        number=number,
        name=name,
        type=type,
        first_sector=first_sector,
        last_sector=last_sector,
        device=partition_device(disk.path, number),
    )
