"""Disk latency and NIC packet error rates."""

from __future__ import annotations

from pathlib import Path

from agent.health.isolation import isolated
from agent.health.model import Health, Ratio

ROOT = Path("/")
# Columns of /proc/diskstats: reads, writes, and the milliseconds that each kind took.
READS, READING, WRITES, WRITING = 3, 6, 7, 10


def read_waits(before: Health, now: float, root: Path = ROOT) -> dict[str, Ratio]:
    """Return the latency per request in milliseconds, by physical disk.

    Stacked devices are skipped, because their latency is that of their disks.
    """
    rows = (line.split() for line in (root / "proc/diskstats").read_text().splitlines())
    return {
        row[2]: before.waits.get(row[2], Ratio()).at(
            int(row[READING]) + int(row[WRITING]), int(row[READS]) + int(row[WRITES]), now
        )
        for row in rows
        if (root / "sys/block" / row[2] / "device").exists()
    }


def read_errors(before: Health, now: float, root: Path = ROOT) -> dict[str, Ratio]:
    """Return the share of packets with errors, by NIC."""
    rates = {}
    for nic in sorted((root / "sys/class/net").iterdir()):
        if (nic / "device").exists():
            with isolated(f"the NIC {nic.name}"):
                damaged = _read_counter(nic, "errors")
                previous = before.errors.get(nic.name, Ratio())
                rates[nic.name] = previous.at(damaged, damaged + _read_counter(nic, "packets"), now)
    return rates


def _read_counter(nic: Path, counter: str) -> int:
    """Return the sum of the receive and transmit counters."""
    return sum(
        int((nic / f"statistics/{direction}_{counter}").read_text()) for direction in ("rx", "tx")
    )
