"""Reads this node's hardware, and what Linux shows about its processes."""

from __future__ import annotations

import os
import re
import time
from pathlib import Path

from agent.monitoring.inventory.model import Capacity, HostUsage

PROC = Path("/proc")
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")


def read_host() -> HostUsage:
    """Read everything but the CPU usage. Raises OSError."""
    memory, cpus = read_counters(PROC / "meminfo"), (PROC / "cpuinfo").read_text()
    model = re.search(r"^model name\s*: (.*)", cpus, re.MULTILINE)
    cores = set(re.findall(r"(?ms)^physical id\s*: (\d+)$.*?^core id\s*: (\d+)$", cpus))
    threads, system = os.cpu_count() or 1, os.uname()

    def measure(total: str, free: str) -> Capacity:
        return Capacity(total=memory[total] << 10, used=(memory[total] - memory[free]) << 10)

    return HostUsage(
        uptime=int(read_uptime()),
        kernel=f"{system.sysname} {system.release} {system.version}",
        cpu_model=model[1] if model else "",
        sockets=len({socket for socket, _core in cores}) or 1,
        cores=len(cores) or threads,
        threads=threads,
        load=os.getloadavg(),
        memory=measure("MemTotal", "MemAvailable"),
        swap=measure("SwapTotal", "SwapFree"),
        root=measure_file_system(Path("/")),
    )


def read_uptime() -> float:
    """Return the seconds since this node booted."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def read_busy_seconds() -> float:
    """Return the CPU time that this node has used since it booted."""
    user, nice, system, _idle, _wait, hard, soft = map(int, _read_first_line(PROC / "stat")[1:8])
    return (user + nice + system + hard + soft) / TICKS_PER_SECOND


def read_process_start(process: int) -> float:
    """Return the node's uptime at which a process started. Raises OSError."""
    return int(_read_stat(process)[19]) / TICKS_PER_SECOND


def read_process_seconds(process: int) -> float:
    """Return the CPU time of all threads of a process. Raises OSError."""
    return sum(map(int, _read_stat(process)[11:13])) / TICKS_PER_SECOND


def measure_file_system(path: Path) -> Capacity:
    """Measure the file system that holds a path. Raises OSError."""
    found = os.statvfs(path)
    return Capacity(
        total=found.f_blocks * found.f_frsize,
        used=(found.f_blocks - found.f_bfree) * found.f_frsize,
    )


def read_counters(path: Path) -> dict[str, int]:
    """Read a file of the kernel whose lines each begin with a name and a number."""
    rows = (line.split() for line in path.read_text().splitlines())
    return {row[0].removesuffix(":"): int(row[1]) for row in rows}


def _read_first_line(path: Path) -> list[str]:
    with path.open() as file:
        return file.readline().split()


def _read_stat(process: int) -> list[bytes]:
    """Return the fields after the program's name, which may contain anything."""
    return (PROC / f"{process}/stat").read_bytes().rpartition(b")")[2].split()
