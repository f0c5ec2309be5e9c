"""Plan the disks that a node gives to the cluster's Ceph. The agent creates their OSDs."""

from __future__ import annotations

from collections.abc import Sequence

from agent.core.errors import SlipwayError
from agent.node import ceph
from installer.inventory.model import Disk
from installer.plan.storage.partitions import plan_data_partitions
from installer.plan.storage_actions import Partition

WHERE = f"disk-setup.data.{ceph.STORAGE}"


def plan_ceph_partitions(
    disks: Sequence[Disk], memory_mib: int
) -> dict[str, tuple[Partition, ...]]:
    """Return the single partition of each disk, by the disk's path.

    Raises:
        SlipwayError: A disk is too small, or the node has too little RAM for so many disks.
    """
    for disk in disks:
        if disk.size_bytes < ceph.MIN_DISK_BYTES:
            raise SlipwayError(
                f"{disk.path} is too small for Ceph: it has {disk.size_bytes // ceph.MIB} MiB",
                where=WHERE,
                hint=f"Select only disks of at least {ceph.MIN_DISK_BYTES // ceph.GIB} GiB.",
            )
    if disks and (reason := ceph.check_memory(memory_mib * ceph.MIB, len(disks))):
        raise SlipwayError(
            reason,
            where=WHERE,
            hint="Add RAM, select fewer disks, or remove the entry. A member without disks for "
            "Ceph uses those of the others.",
        )
    return {disk.path: (_plan_partition(disk),) for disk in disks}


def _plan_partition(disk: Disk) -> Partition:
    (partition,) = plan_data_partitions(disk, "ceph", disk.size_bytes // 1024)
    return partition.model_copy(update={"name": ceph.PARTITION_NAME})


def summarize_ceph(disks: Sequence[Disk], memory_mib: int) -> tuple[str, ...]:
    """Return the plan's line on Ceph's disks and RAM; nothing without disks."""
    if not disks:
        return ()
    reserved = ceph.plan_memory(memory_mib * ceph.MIB, len(disks)).reserved
    return (
        f"Ceph on {', '.join(disk.path for disk in disks)} for the storage {ceph.STORAGE}; "
        f"{reserved / ceph.GIB:.1f} GiB of RAM are reserved for it",
    )
