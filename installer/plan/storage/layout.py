"""The result type of the layout planners, and stable names and IDs for what they create."""

from __future__ import annotations

import hashlib
import uuid
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from installer.inventory.model import Disk
from installer.plan.model import GuestStorage, PlanAction
from installer.plan.storage_actions import Partition

# A fixed random namespace, which keeps derived UUIDs distinct from those of other software.
UUID_NAMESPACE = uuid.UUID("5f2a3c1e-7a0d-4f5b-9a52-0c4f9a8f6b1d")


# Device, path, type, options, dump and fsck's pass.
FstabLine = tuple[str, str, str, str, int, int]


@dataclass(frozen=True)
class StorageLayout:
    """The plan of one layout. Fields that are not listed here are as in StoragePlan.

    Attributes:
        partitions: The partitions by disk path.
        create: The actions that follow partitioning, up to the mounted file systems.
        finish: The actions that release the target.
    """

    partitions: Mapping[str, tuple[Partition, ...]]
    create: tuple[PlanAction, ...]
    guests: GuestStorage
    summary: str
    finish: tuple[PlanAction, ...] = ()
    kernel_root: tuple[str, ...] = ()
    fstab: tuple[FstabLine, ...] = ()


def stable_disk_path(disk: Disk) -> str:
    """Return the disk's most stable path: a by-id link, else a by-path link, else /dev/sdX."""

    def rank(link: str) -> tuple[bool, bool, bool, str]:
        name = link.rpartition("/")[2]
        # A link without udev's whole serial may be shared by all namespaces of an NVMe controller.
        partial = not name.endswith(disk.udev.get("ID_SERIAL", ""))
        # Prefer links with model and serial number, which can be compared with the disk's label.
        opaque = name.startswith(("wwn-", "nvme-eui.", "nvme-nvme.", "nvme-uuid."))
        return not link.startswith("/dev/disk/by-id/"), partial, opaque, link

    return min(disk.links, key=rank, default=disk.path)


def stable_partition_path(disk: Disk, partition: Partition) -> str:
    """Return the partition's path that corresponds to the disk's `stable_disk_path`."""
    link = stable_disk_path(disk)
    return partition.device if link == disk.path else f"{link}-part{partition.number}"


def derive_uuid(disks: Iterable[Disk], purpose: str) -> str:
    """A UUID that is the same whenever the same disks are planned for the same purpose."""
    return str(uuid.uuid5(UUID_NAMESPACE, "\n".join([purpose, *map(_identity, disks)])))


def derive_fat_volume_id(disk: Disk) -> str:
    """The FAT volume id of the disk's ESP, as blkid shows it: "1A2B-3C4D"."""
    digits = hashlib.sha256(f"esp\n{_identity(disk)}".encode()).hexdigest()[:8].upper()
    return f"{digits[:4]}-{digits[4:]}"


def _identity(disk: Disk) -> str:
    return "\n".join([disk.serial, disk.wwn, str(disk.size_bytes), stable_disk_path(disk)])
