"""Plan the disks that a node gives to the cluster's Ceph storage.

The installer only partitions them. The agent turns each partition into an OSD at the first boot.
"""

from __future__ import annotations

from collections.abc import Sequence

from agent.ceph.memory import check_memory, plan_memory
from agent.ceph.model import MIN_DISK_BYTES, PARTITION_NAME, STORAGE
from agent.core.errors import SlipwayError
from installer.inventory.model import Disk
from installer.plan.storage.partitions import plan_data_partitions
from installer.plan.storage_actions import Partition

TABLE = f"disk-setup.data.{STORAGE}"


def plan_ceph_partitions(disks: Sequence[Disk]) -> dict[str, tuple[Partition, ...]]:
    """Return the one partition that fills each disk, by path. Raises SlipwayError."""
    for disk in disks:
        if disk.size_bytes < MIN_DISK_BYTES:
            raise SlipwayError(
                f"{disk.path} is too small for Ceph, which needs {MIN_DISK_BYTES >> 30} GiB",
                where=TABLE,
                hint=f'Exclude it, for example with select.size = ">= {MIN_DISK_BYTES >> 30}GiB".',
            )
    return {
        disk.path: tuple(
            partition.model_copy(update={"name": PARTITION_NAME})
            for partition in plan_data_partitions(disk, "ceph", disk.size_bytes // 1024)
        )
        for disk in disks
    }


def summarize_ceph(new: Sequence[Disk], kept: Sequence[Disk], memory_mib: int) -> str:
    """Return the plan's line on Ceph. Raises SlipwayError if the server has too little RAM."""
    count = len(new) + len(kept)
    try:
        check_memory(memory_mib, count)
    except SlipwayError as error:
        raise SlipwayError(error.message, where=TABLE, hint=error.hint) from None
    paths = ", ".join([*(disk.path for disk in new), *(f"{disk.path} (kept)" for disk in kept)])
    return f"storage {STORAGE}: Ceph on {paths}; reserves {plan_memory(memory_mib, count)}"
