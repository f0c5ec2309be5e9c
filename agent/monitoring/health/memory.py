"""Available RAM, OOM kills and ECC errors."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from agent.monitoring.health.model import (
    CgroupOomCounts,
    DailyCounter,
    EccErrors,
    HealthReport,
    MemoryHealth,
)

ROOT = Path("/")
# The cgroups of containers, and of VMs and services.
CGROUP_PATTERNS = ("lxc.payload.*", "*.slice/*")


def read_memory(before: HealthReport, now: float, root: Path = ROOT) -> MemoryHealth:
    """Read the available RAM and the OOM kill counters."""
    rows = (line.split() for line in (root / "proc/meminfo").read_text().splitlines())
    bytes = {row[0].rstrip(":"): int(row[1]) * 1024 for row in rows}
    counters = (line.split() for line in (root / "proc/vmstat").read_text().splitlines())
    killed = next((int(value) for name, value in counters if name == "oom_kill"), 0)
    previous = before.memory
    limits, limited = _read_limits(previous.limits, now, root / "sys/fs/cgroup")
    limited += previous.killed_by_limits
    return MemoryHealth(
        available=bytes["MemAvailable"],
        size=bytes["MemTotal"],
        # The kernel's counter includes kills for a limit, and may lag behind those just read.
        killed=previous.killed.at(max(killed - limited, previous.killed.total), now),
        killed_by_limits=limited,
        limits=limits,
    )


def _read_limits(
    before: Mapping[str, CgroupOomCounts], now: float, cgroups: Path
) -> tuple[dict[str, CgroupOomCounts], int]:
    """The cgroups that have reached their own limits, and how many new kills that explains.

    In memory.events, "oom" counts how often the cgroup's own limit was the cause, and "oom_kill"
    its processes that were killed for any cause.
    """
    # A container that has stopped is still reported for a day.
    limits = {name: CgroupOomCounts(killed=_add(x.killed, 0, now)) for name, x in before.items()}
    limits = {name: limit for name, limit in limits.items() if limit.killed.lately}
    explained = 0
    for path in (
        path for pattern in CGROUP_PATTERNS for path in cgroups.glob(f"{pattern}/memory.events")
    ):
        name, (ooms, kills) = path.parent.name, _read_events(path)
        if ooms or kills:
            previous = before.get(name, CgroupOomCounts())
            # Lower counters are those of a cgroup that was created again.
            last = (
                previous if ooms >= previous.ooms and kills >= previous.kills else CgroupOomCounts()
            )
            new = kills - last.kills if ooms > last.ooms else 0
            limits[name] = CgroupOomCounts(
                ooms=ooms, kills=kills, killed=_add(previous.killed, new, now)
            )
            explained += new
    return limits, explained


def _read_events(path: Path) -> tuple[int, int]:
    try:
        events = dict(line.split() for line in path.read_text().splitlines())
    except OSError:
        # The cgroup was removed a moment ago.
        return 0, 0
    return int(events.get("oom", 0)), int(events.get("oom_kill", 0))


def _add(count: DailyCounter, more: int, now: float) -> DailyCounter:
    return count.at(count.total + more, now)


def read_ecc(before: HealthReport, now: float, root: Path = ROOT) -> EccErrors:
    """Read the kernel's EDAC counters, which are zero on servers without ECC."""

    def total(name: str) -> int:
        files = (root / "sys/devices/system/edac/mc").glob(f"mc*/{name}")
        return sum(int(file.read_text()) for file in files)

    previous = before.ecc
    return EccErrors(
        corrected=previous.corrected.at(total("ce_count"), now),
        lost=previous.lost.at(total("ue_count"), now),
    )
