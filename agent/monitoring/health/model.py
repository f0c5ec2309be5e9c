"""Results of a node's health checks. Times are Unix timestamps."""

from __future__ import annotations

from typing import Literal

from agent.core.model import LenientModel
from agent.node.encryption.model import UnlockProblem
from agent.storage.drbd.health import Condition

DAY = 86400.0
FIVE_MINUTES = 300.0
# The minimum number of requests or packets. The latency of a disk that spins up for one request is
# not representative.
MIN_SAMPLE_SIZE = 100
# In °C. An NVMe disk usually reports its own, lower limit first.
HOT_HDD, HOT_SSD, HOT_NVME = 60, 70, 85


class DailyCounter(LenientModel):
    """A monotonic counter. `growth` has the time and size of each increase in the last day."""

    total: int = 0
    growth: tuple[tuple[float, int], ...] = ()

    def at(self, total: int, now: float) -> DailyCounter:
        """Return the counter after a new reading. A lower total means a reboot or a new device."""
        kept = tuple(step for step in self.growth if step[0] > now - DAY)
        new = ((now, total - self.total),) if total > self.total else ()
        return DailyCounter(total=total, growth=(*kept, *new))

    @property
    def lately(self) -> int:
        """The increase in the last 24 hours."""
        return sum(step for _, step in self.growth)

    def since(self, then: float) -> int:
        """Return the increase since `then`, which is at most 24 hours ago."""
        return sum(step for time, step in self.growth if time > then)


class WindowedRatio(LenientModel):
    """The ratio between the increases of two counters over the last five minutes.

    Attributes:
        steps: Samples of time, numerator and denominator.
    """

    steps: tuple[tuple[float, int, int], ...] = ()

    def at(self, number: int, other: int, now: float) -> WindowedRatio:
        """Return the ratio after a new sample. Lower values mean a reboot or a new device."""
        new = (now, number, other)
        grown = self.steps and all(old <= now for old, now in zip(self.steps[-1], new, strict=True))
        steps = (*self.steps, new) if grown else (new,)
        while len(steps) > 1 and steps[1][0] <= now - FIVE_MINUTES:
            steps = steps[1:]
        return WindowedRatio(steps=steps)

    @property
    def value(self) -> float:
        """The ratio, or 0 while there are too few samples."""
        if not self.steps:
            return 0.0
        seconds, grown, others = (
            last - first for first, last in zip(self.steps[0], self.steps[-1], strict=True)
        )
        return grown / others if seconds >= FIVE_MINUTES and others >= MIN_SAMPLE_SIZE else 0.0


class DiskHealth(LenientModel):
    """The SMART data of a disk.

    Attributes:
        failing: The disk's self-assessment has failed.
        wear: The percentage of its rated endurance that is used.
        pending: Sectors that cannot be read at present.
        damaged: Sectors that were reallocated, or whose data was lost.
        uncorrected: Failed reads and writes of a SAS disk.
        overheated: The disk reports that it is too hot.
        hot_at: The warning temperature for this type of disk, in °C.
    """

    path: str
    model: str = ""
    serial: str = ""
    failing: bool = False
    wear: int | None = None
    celsius: int | None = None
    pending: int = 0
    damaged: DailyCounter = DailyCounter()
    uncorrected: DailyCounter | None = None
    overheated: bool = False
    hot_at: int = HOT_HDD


# The state of a btrfs mirror that has all its disks, but only one copy of some data.
PARTLY_MIRRORED = "only partly mirrored"


class PoolHealth(LenientModel):
    """A ZFS pool, md array or btrfs file system.

    Attributes:
        path: The identifier that its management tool uses.
        state: The fault, or "" if the pool is healthy.
        errors: Read, write and checksum errors.
        read_through: When the last scrub finished; None if unknown.
        faulted: Failed disks on which no data depends.
    """

    kind: Literal["zfs", "md", "btrfs"]
    name: str
    path: str
    state: str = ""
    errors: int = 0
    read_through: float | None = None
    faulted: tuple[str, ...] = ()


class FileSystemUsage(LenientModel):
    """The usage of one of the node's own file systems, in bytes."""

    path: str
    used: int
    size: int


class CgroupOomCounts(LenientModel):
    """A cgroup that has reached its own memory limit.

    Attributes:
        ooms: The cgroup's "oom" counter.
        kills: The cgroup's "oom_kill" counter.
        killed: The kills that this limit caused.
    """

    ooms: int = 0
    kills: int = 0
    killed: DailyCounter = DailyCounter()


class MemoryHealth(LenientModel):
    """RAM usage in bytes, and OOM kills.

    Attributes:
        killed: Processes killed because the node was out of memory.
        killed_by_limits: Processes killed because of a cgroup's limit.
        limits: The affected cgroups by name.
    """

    available: int = 0
    size: int = 0
    killed: DailyCounter = DailyCounter()
    killed_by_limits: int = 0
    limits: dict[str, CgroupOomCounts] = {}


class EccErrors(LenientModel):
    """ECC errors of the memory modules. `lost` counts the uncorrectable ones."""

    corrected: DailyCounter = DailyCounter()
    lost: DailyCounter = DailyCounter()


class LunPaths(LenientModel):
    """The number of paths to a multipath LUN.

    Attributes:
        expected: The most paths seen so far, because the kernel removes a lost Fibre Channel path.
    """

    wwid: str
    active: int
    expected: int


class Uplink(LenientModel):
    """A bridge or bond and its NICs.

    Attributes:
        up: NICs with a link.
        down: NICs without a link.
        unaggregated: NICs with a link that are not in their bond's LACP group.
    """

    name: str
    up: tuple[str, ...] = ()
    down: tuple[str, ...] = ()
    unaggregated: tuple[str, ...] = ()


class ClockHealth(LenientModel):
    """The synchronization status of the system clock.

    Attributes:
        offset: The offset from the time servers, in seconds.
        lost: When synchronization was lost; None while the clock is synchronized.
        measured: The time of chrony's last measurement.
        start: The boot time according to the clock at that measurement.
        moved: Seconds by which another program has stepped the clock since then.
        internal: The clock follows a cluster member instead of a time server.
        had_server: The clock has followed a time server since the boot.
    """

    offset: float = 0.0
    lost: float | None = None
    measured: float = 0.0
    start: float | None = None
    moved: float = 0.0
    internal: bool = False
    had_server: bool = False


class CertificateExpiry(LenientModel):
    """A certificate file. `ends` is its expiry time, and `renews` that of its ACME renewal."""

    path: str
    ends: float
    renews: float | None = None


class PendingUpdates(LenientModel):
    """Pending updates.

    Attributes:
        security: Packages for which a security update is available.
        since: When the first of these updates was seen.
        kernel: An installed kernel that requires a reboot, or "".
    """

    security: tuple[str, ...] = ()
    since: float | None = None
    kernel: str = ""


class NotificationBacklog(LenientModel):
    """A channel with undelivered notifications.

    Attributes:
        since: The time of the oldest one.
        error: Why the last delivery failed.
        rejected: When a notification was last set aside as undeliverable.
        reason: Why it was set aside.
    """

    channel: str
    since: float | None = None
    error: str = ""
    rejected: float | None = None
    reason: str = ""


class NotificationDeliveryHealth(LenientModel):
    """The state of notification delivery.

    Attributes:
        spooled: The time of the oldest mail in dma's queue.
        alerts_in_spool: That queue carries alerts, and not only system mail.
        untrusted_smarthost: Why the smarthost's certificate is not trusted.
        smarthost_needs_sni: It shows no trusted certificate to dma, which sends no SNI.
    """

    backlogs: tuple[NotificationBacklog, ...] = ()
    spooled: float | None = None
    alerts_in_spool: bool = False
    invalid_settings: tuple[str, ...] = ()
    untrusted_smarthost: str = ""
    smarthost_needs_sni: bool = False


class HealthReport(LenientModel):
    """The results of all health checks.

    Attributes:
        waits: The latency per request in milliseconds, by disk.
        errors: The share of packets with errors, by NIC.
        hot: Readings of hwmon sensors above their critical temperature.
        beyond: Readings of BMC sensors that report a fault.
        restarts: Failures by Pacemaker resource.
        unlocking: What could keep an encrypted node from unlocking its disks.
        bmcs: Why this node cannot use the BMC of another, by that node's name.
        host_keys: The digests of each container's public SSH host keys.
        failed: The error of each check that failed.
    """

    time: float = 0.0
    disks: tuple[DiskHealth, ...] = ()
    pools: tuple[PoolHealth, ...] = ()
    spaces: tuple[FileSystemUsage, ...] = ()
    memory: MemoryHealth = MemoryHealth()
    ecc: EccErrors = EccErrors()
    uplinks: tuple[Uplink, ...] = ()
    luns: tuple[LunPaths, ...] = ()
    mirrors: dict[str, Condition] = {}
    clock: ClockHealth | None = None
    certificates: tuple[CertificateExpiry, ...] = ()
    updates: PendingUpdates = PendingUpdates()
    waits: dict[str, WindowedRatio] = {}
    errors: dict[str, WindowedRatio] = {}
    hot: dict[str, str] = {}
    beyond: dict[str, str] = {}
    restarts: dict[str, DailyCounter] = {}
    unlocking: tuple[UnlockProblem, ...] = ()
    bmcs: dict[str, str] = {}
    host_keys: dict[str, tuple[str, ...]] = {}
    delivery: NotificationDeliveryHealth = NotificationDeliveryHealth()
    failed: dict[str, str] = {}
