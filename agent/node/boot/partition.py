"""Partition device names and ESP format options, which are the same on every disk of a node."""

from __future__ import annotations

# GPT's types, as lsblk prints them.
BIOS_BOOT_TYPE = "21686148-6449-6e6f-744e-656564454649"
ESP_TYPE = "c12a7328-f81f-11d2-ba4b-00a0c93ec93b"


def partition_device(disk: str, number: int) -> str:
    """The kernel's name of a partition: /dev/sda3, but /dev/nvme0n1p3 and /dev/mmcblk0p3."""
    return f"{disk}p{number}" if disk[-1].isdigit() else f"{disk}{number}"


def esp_options(sector_bytes: int) -> tuple[str, ...]:
    """mkfs.vfat's options for an ESP on a disk with logical sectors of this size."""
    # FAT32 needs 65525 clusters: with sectors of 4096 bytes each must be one sector.
    return ("-F", "32", *(("-s", "1") if sector_bytes == 4096 else ()))
