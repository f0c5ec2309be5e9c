"""What a node says of its own machine. Times are seconds since 1970."""

from __future__ import annotations

from typing import Literal

from agent.core.model import Tolerant

DAY = 86400.0
FIVE_MINUTES = 300.0
# A disk that wakes up for one request says nothing about requests.
ENOUGH = 100
# In °C. An NVMe disk usually reports its own, lower limit first.
HOT_HDD, HOT_SSD, HOT_NVME = 60, 70, 85


class Count(Tolerant):
    """A number that only grows, and when it did in the last day, by how much."""

    total: int = 0
    growth: tuple[tuple[float, int], ...] = ()

    def at(self, total: int, now: float) -> Count:
        """The same, counted again. A smaller number is one of another machine or start."""
        kept = tuple(step for step in self.growth if step[0] > now - DAY)
        new = ((now, total - self.total),) if total > self.total else ()
        return Count(total=total, growth=(*kept, *new))

    @property
    def lately(self) -> int:
        """By how much it grew in the last day."""
        return sum(step for _, step in self.growth)

    def since(self, then: float) -> int:
        """By how much it grew since then, at most a day ago."""
        return sum(step for time, step in self.growth if time > then)


class Ratio(Tolerant):
    """By how much a number grew for each one of another, in the last five minutes. steps: both
    numbers at their times.
    """

    steps: tuple[tuple[float, int, int], ...] = ()

    def at(self, number: int, other: int, now: float) -> Ratio:
        """The same, counted again. Smaller numbers are those of another device or start."""
        new = (now, number, other)
        grown = self.steps and all(old <= now for old, now in zip(self.steps[-1], new, strict=True))
        steps = (*self.steps, new) if grown else (new,)
        while len(steps) > 1 and steps[1][0] <= now - FIVE_MINUTES:
            steps = steps[1:]
        return Ratio(steps=steps)

    @property
    def value(self) -> float:
        """0 while not enough is known to say it."""
        if not self.steps:
            return 0.0
        seconds, grown, others = (
            last - first for first, last in zip(self.steps[0], self.steps[-1], strict=True)
        )
        return grown / others if seconds >= FIVE_MINUTES and others >= ENOUGH else 0.0


class Disk(Tolerant):
    """A disk, as it sees itself. failing: it says so; wear: percent of what its maker promises;
    pending: sectors that it cannot read now; damaged: those that it has given up, or lost data of;
    uncorrected: a SAS disk's failed reads and writes; overheated: it reports that it is too hot;
    hot_at: the temperature from which a disk of its kind is too hot, in °C.
    """

    path: str
    model: str = ""
    serial: str = ""
    failing: bool = False
    wear: int | None = None
    celsius: int | None = None
    pending: int = 0
    damaged: Count = Count()
    uncorrected: Count | None = None
    overheated: bool = False
    hot_at: int = HOT_HDD


class Pool(Tolerant):
    """Disks that stand in for each other. path: what its tool calls it; state: what is wrong, empty
    when nothing is; errors: of reading, writing and checksums; read_through: when all of it was
    last read, None when nobody knows; faulted: failed disks on which no data depends.
    """

    kind: Literal["zfs", "md", "btrfs"]
    name: str
    path: str
    state: str = ""
    errors: int = 0
    read_through: float | None = None
    faulted: tuple[str, ...] = ()


class Space(Tolerant):
    """A file system of the node itself, in bytes."""

    path: str
    used: int
    size: int


class MemoryLimit(Tolerant):
    """A cgroup that has reached its own memory limit. ooms, kills: the kernel's counters for it;
    killed: those of the kills that this limit caused.
    """

    ooms: int = 0
    kills: int = 0
    killed: Count = Count()


class Memory(Tolerant):
    """In bytes. killed: processes killed because the node was out of memory; killed_by_limits:
    those killed because of a cgroup's limit; limits: by the cgroup's name.
    """

    available: int = 0
    size: int = 0
    killed: Count = Count()
    killed_by_limits: int = 0
    limits: dict[str, MemoryLimit] = {}


class Ecc(Tolerant):
    """Errors of memory modules: corrected ones, and those that were not."""

    corrected: Count = Count()
    lost: Count = Count()


class Uplink(Tolerant):
    """A bridge or bond, and the network cards below it with a link and without.

    unaggregated: those with a link that are not in the LACP group of their bond.
    """

    name: str
    up: tuple[str, ...] = ()
    down: tuple[str, ...] = ()
    unaggregated: tuple[str, ...] = ()


class Clock(Tolerant):
    """offset: seconds to the time servers; lost: since when it is not synchronized; measured:
    when chrony last compared it; start: of the machine, by the clock as it was then; moved: seconds
    by which something else has set it since; internal: it follows a member and no time server;
    had_server: it has followed a time server since the boot.
    """

    offset: float = 0.0
    lost: float | None = None
    measured: float = 0.0
    start: float | None = None
    moved: float = 0.0
    internal: bool = False
    had_server: bool = False


class Certificate(Tolerant):
    """A certificate that people or members see."""

    path: str
    ends: float


class Updates(Tolerant):
    """security: packages of which a safer version is known; since: when the first was seen;
    kernel: the installed one that waits for a restart, empty when it runs.
    """

    security: tuple[str, ...] = ()
    since: float | None = None
    kernel: str = ""


class Backlog(Tolerant):
    """A channel with undelivered alerts. since: the time of the oldest; error: why it waits;
    rejected: when an alert was last set aside; reason: why it was.
    """

    channel: str
    since: float | None = None
    error: str = ""
    rejected: float | None = None
    reason: str = ""


class Delivery(Tolerant):
    """The state of alert delivery. spooled: the time of the oldest mail in dma's queue;
    alerts_in_spool: alerts go through that queue, and not only the system's own mail.
    """

    backlogs: tuple[Backlog, ...] = ()
    spooled: float | None = None
    alerts_in_spool: bool = False
    invalid_settings: tuple[str, ...] = ()


class Health(Tolerant):
    """All of it. waits: milliseconds for a request, by disk; errors: damaged packets for each one,
    by network card; hot, beyond: sensors beyond the machine's own limits, with what they say;
    restarts: failures by Pacemaker's resource; failed: what could not be looked at, and why.
    """

    time: float = 0.0
    disks: tuple[Disk, ...] = ()
    pools: tuple[Pool, ...] = ()
    spaces: tuple[Space, ...] = ()
    memory: Memory = Memory()
    ecc: Ecc = Ecc()
    uplinks: tuple[Uplink, ...] = ()
    clock: Clock | None = None
    certificates: tuple[Certificate, ...] = ()
    updates: Updates = Updates()
    waits: dict[str, Ratio] = {}
    errors: dict[str, Ratio] = {}
    hot: dict[str, str] = {}
    beyond: dict[str, str] = {}
    restarts: dict[str, Count] = {}
    delivery: Delivery = Delivery()
    failed: dict[str, str] = {}
