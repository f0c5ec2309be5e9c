"""Writing a partition table."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from uuid import UUID

import _ped
import parted

from agent.core.errors import SlipwayError
from agent.node import ceph, drbd
from agent.node.boot.partition import BIOS_BOOT_TYPE, ESP_TYPE
from agent.node.disk.devices import wait_for_devices
from agent.node.disk.wipe import zero_ends
from installer.plan.storage_actions import Partition, PartitionDisk, SetPartitionName

# GPT partition types, from the UEFI and the Discoverable Partitions specifications; ZFS's is that
# of Solaris' /usr, which OpenZFS uses.
GPT_TYPE_UUIDS = {
    "bios-boot": UUID(BIOS_BOOT_TYPE),
    "esp": UUID(ESP_TYPE),
    "lvm": UUID("e6d6d379-f507-44c2-a23c-238f2a3df928"),
    "raid": UUID("a19d880f-05fc-4d3b-a006-743f0f84911e"),
    "zfs": UUID("6a898cc3-1dd2-11b2-99a6-080020736631"),
    "linux": UUID("0fc63daf-8483-4772-8e79-3d69d8477de4"),
    "ceph": UUID(ceph.PARTITION_TYPE),
    "drbd": UUID(drbd.PARTITION_TYPE),
}


def partition_disk(action: PartitionDisk, target: Path) -> None:
    """Write the partition table, and wait until the kernel and udev know the partitions.

    Both ends of each new partition are zeroed first, so that udev does not activate old arrays or
    volumes when the partitions appear. Raises SlipwayError.
    """
    sector_bytes = parted.getDevice(action.device).sectorSize
    for partition in action.partitions:
        start = partition.first_sector * sector_bytes
        size = (partition.last_sector + 1) * sector_bytes - start
        zero_ends(action.device, start, size)
    *others, last = action.partitions
    marked = last.model_copy(update={"name": action.mark or last.name})
    write_partition_table(action.device, [*others, marked])
    wait_for_devices([partition.device for partition in action.partitions])


def set_partition_name(action: SetPartitionName, target: Path) -> None:
    """Rename a partition. It may be in use, so only the disk is updated and not the kernel."""
    try:
        disk = parted.newDisk(parted.getDevice(action.device))
        next(x for x in disk.partitions if x.number == action.number).set_name(action.name)
        disk.commitToDevice()
    except (parted.DiskException, parted.PartitionException, _ped.IOException) as error:
        raise SlipwayError(
            f"the partition cannot be named: {error}", where=action.device
        ) from error


def write_partition_table(device: str, partitions: Sequence[Partition]) -> None:
    """Write a new GPT with these partitions to a disk (or an image of one).

    Raises SlipwayError when libparted refuses.
    """
    try:
        disk = parted.freshDisk(parted.getDevice(device), "gpt")
        for partition in partitions:
            _add(disk, partition)
        disk.commit()
    except (parted.DiskException, parted.PartitionException, _ped.IOException) as error:
        raise SlipwayError(f"the disk cannot be partitioned: {error}", where=device) from error


def _add(disk: parted.Disk, planned: Partition) -> None:
    geometry = parted.Geometry(
        device=disk.device, start=planned.first_sector, end=planned.last_sector
    )
    partition = parted.Partition(disk=disk, type=parted.PARTITION_NORMAL, geometry=geometry)
    # The exact constraint keeps libparted's alignment from moving the BIOS boot partition.
    disk.addPartition(partition, parted.Constraint(exactGeom=geometry))
    partition.set_name(planned.name)
    partition.type_uuid = GPT_TYPE_UUIDS[planned.type].bytes
    if partition.number != planned.number:
        raise SlipwayError(
            f"libparted numbers partition {planned.number} as {partition.number}",
            where=disk.device.path,
        )
