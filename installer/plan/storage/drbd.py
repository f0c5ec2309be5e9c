"""Plan the disk that a node gives to a mirror. The agent encrypts and formats it."""

from __future__ import annotations

from agent.core.errors import SlipwayError
from agent.node import drbd
from installer.inventory.model import Disk
from installer.plan.storage.partitions import plan_data_partitions
from installer.plan.storage_actions import Partition


def plan_mirror_partition(name: str, disk: Disk) -> Partition:
    """Return the disk's only partition, which has the mirror's name. Raises SlipwayError."""
    if disk.size_bytes < drbd.MIN_DISK_BYTES:
        raise SlipwayError(
            f"{disk.path} is too small for a mirror",
            where=f"disk-setup.data.{name}",
            hint="Select a disk of at least 1 GiB.",
        )
    (partition,) = plan_data_partitions(disk, "drbd", disk.size_bytes // 1024)
    return partition.model_copy(update={"name": name})
