"""What disks and network cards do: how long a request takes, and how many packets are damaged."""

from __future__ import annotations

from pathlib import Path

from agent.health.isolation import isolated
from agent.health.model import Health, Ratio

ROOT = Path("/")
# Columns of /proc/diskstats: reads, writes, and the milliseconds that each kind took.
READS, READING, WRITES, WRITING = 3, 6, 7, 10


def read_waits(before: Health, now: float, root: Path = ROOT) -> dict[str, Ratio]:
    """Milliseconds for each request, by disk. What is made of disks waits for them."""
    rows = (line.split() for line in (root / "proc/diskstats").read_text().splitlines())
    return {
        row[2]: before.waits.get(row[2], Ratio()).at(
            int(row[READING]) + int(row[WRITING]), int(row[READS]) + int(row[WRITES]), now
        )
        for row in rows
        if (root / "sys/block" / row[2] / "device").exists()
    }


def read_errors(before: Health, now: float, root: Path = ROOT) -> dict[str, Ratio]:
    """Damaged packets for each one, by network card."""
    found = {}
    for card in sorted((root / "sys/class/net").iterdir()):
        if (card / "device").exists():
            with isolated(f"the network card {card.name}"):
                damaged = _counted(card, "errors")
                known = before.errors.get(card.name, Ratio())
                found[card.name] = known.at(damaged, damaged + _counted(card, "packets"), now)
    return found


def _counted(card: Path, what: str) -> int:
    """In both directions."""
    return sum(int((card / f"statistics/{way}_{what}").read_text()) for way in ("rx", "tx"))
