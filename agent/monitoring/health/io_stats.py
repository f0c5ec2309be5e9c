"""Disk latency and NIC packet error rates."""

from __future__ import annotations

from pathlib import Path

from agent.monitoring.health.isolation import isolate_failure
from agent.monitoring.health.model import HealthReport, WindowedRatio

ROOT = Path("/")
# Columns of /proc/diskstats: reads, writes, and the milliseconds that each kind took.
READ_COUNT_COLUMN, READ_TIME_COLUMN, WRITE_COUNT_COLUMN, WRITE_TIME_COLUMN = 3, 6, 7, 10


def read_disk_latency(
    before: HealthReport, now: float, root: Path = ROOT
) -> dict[str, WindowedRatio]:
    """Return the latency per request in milliseconds, by physical disk.

    Stacked devices are skipped, because their latency is that of their disks.
    """
    rows = (line.split() for line in (root / "proc/diskstats").read_text().splitlines())
    return {
        row[2]: before.waits.get(row[2], WindowedRatio()).at(
            int(row[READ_TIME_COLUMN]) + int(row[WRITE_TIME_COLUMN]),
            int(row[READ_COUNT_COLUMN]) + int(row[WRITE_COUNT_COLUMN]),
            now,
        )
        for row in rows
        if (root / "sys/block" / row[2] / "device").exists()
    }


def read_nic_error_rates(
    before: HealthReport, now: float, root: Path = ROOT
) -> dict[str, WindowedRatio]:
    """Return the share of packets with errors, by NIC."""
    rates = {}
    for nic in sorted((root / "sys/class/net").iterdir()):
        if (nic / "device").exists():
            with isolate_failure(f"the NIC {nic.name}"):
                damaged = _read_counter(nic, "errors")
                previous = before.errors.get(nic.name, WindowedRatio())
                rates[nic.name] = previous.at(damaged, damaged + _read_counter(nic, "packets"), now)
    return rates


def _read_counter(nic: Path, counter: str) -> int:
    """Return the sum of the receive and transmit counters."""
    return sum(
        int((nic / f"statistics/{direction}_{counter}").read_text()) for direction in ("rx", "tx")
    )
