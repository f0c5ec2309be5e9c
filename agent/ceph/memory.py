"""Plans how much RAM Ceph's daemons may use on a node."""

from __future__ import annotations

from dataclasses import dataclass

from agent.core.errors import ErrorCode, SlipwayError

# Ceph's lowest and default values of osd_memory_target.
MIN_TARGET_MIB, MAX_TARGET_MIB = 896, 4096
# What an OSD with a fixed, small cache needs, and what a monitor and a manager need together.
SMALL_OSD_MIB = 512
MONITOR_MIB = 512


@dataclass(frozen=True)
class MemoryPlan:
    """The RAM of a node's Ceph daemons. It includes a monitor, which any node may have to run."""

    osds: int
    osd_mib: int

    @property
    def has_small_cache(self) -> bool:
        """Whether the OSDs get less than Ceph's automatic cache sizing needs."""
        return self.osd_mib < MIN_TARGET_MIB

    @property
    def reserved_mib(self) -> int:
        """The RAM that guests must leave free."""
        return self.osds * self.osd_mib + MONITOR_MIB

    def __str__(self) -> str:
        return (
            f"{self.reserved_mib} MiB of RAM for Ceph: {self.osds} x {self.osd_mib} MiB for disks, "
            f"and {MONITOR_MIB} MiB for a monitor and a manager"
        )


def plan_memory(total_mib: int, osds: int) -> MemoryPlan:
    """Give the OSDs an eighth of the node's RAM, within the limits that Ceph works with."""
    share = total_mib // 8 // max(osds, 1) // 64 * 64
    if share >= MIN_TARGET_MIB:
        return MemoryPlan(osds, min(share, MAX_TARGET_MIB))
    fits = osds * MIN_TARGET_MIB + MONITOR_MIB <= total_mib // 4
    return MemoryPlan(osds, MIN_TARGET_MIB if fits else SMALL_OSD_MIB)


def check_memory(total_mib: int, osds: int) -> None:
    """Raise SlipwayError if Ceph would need half of the node's RAM or more."""
    plan = plan_memory(total_mib, osds)
    if 2 * plan.reserved_mib >= total_mib:
        raise SlipwayError(
            f"Ceph needs {plan.reserved_mib} MiB of RAM, but may use less than half of the node's "
            f"{total_mib} MiB",
            hint="Add RAM, or give Ceph fewer disks of this node. A node without Ceph disks can "
            "still use the storage.",
            code=ErrorCode.INVALID,
        )
