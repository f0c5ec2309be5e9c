"""Looks at the machine again and again, and keeps what it saw in a file.

All of it runs in one process that stays: to start Python each time would cost more than all the
looks. What costs more than a moment is looked at less often.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from pydantic import ValidationError

from agent.core.files import write_atomically
from agent.health import (
    cards,
    certificates,
    clock,
    disks,
    memory,
    pools,
    restarts,
    sensors,
    space,
    traffic,
    updates,
)
from agent.health.isolation import collecting_failures
from agent.health.model import Health

PATH = Path("/run/slipway/health.json")
TEN_MINUTES, HALF_DAY = 600.0, 43200.0
# Given what was known and the time, what is so now. Any exception is reported as a failure.
Read = Callable[[Health, float], object]


@dataclass(frozen=True)
class Look:
    """seconds: from one to the next; without them it is taken each time."""

    read: Read
    seconds: float = 0.0


# By the field of Health that each gives.
LOOKS: Mapping[str, Look] = {
    "disks": Look(disks.Smart().read),
    "pools": Look(pools.read),
    "spaces": Look(space.read),
    "memory": Look(memory.read),
    "ecc": Look(memory.read_ecc),
    "uplinks": Look(cards.read),
    "clock": Look(clock.read),
    "certificates": Look(certificates.read),
    "updates": Look(updates.read, HALF_DAY),
    "waits": Look(traffic.read_waits),
    "errors": Look(traffic.read_errors),
    "hot": Look(sensors.read_heat),
    "beyond": Look(sensors.read_controller, TEN_MINUTES),
    "restarts": Look(restarts.read),
}


@dataclass
class Watcher:
    """Knows when each look is due. seen: what was known before it began."""

    seen: Health = Health()
    looks: Mapping[str, Look] = field(default_factory=lambda: LOOKS)
    _due: dict[str, float] = field(default_factory=dict)

    def look(self, now: float) -> Health:
        """Look at what is due, and remember it. What fails stays as it was."""
        found: dict[str, object] = {"time": now}
        failed = dict(self.seen.failed)
        for name, look in self.looks.items():
            # The clock may have been set back.
            if now < self._due.get(name, now) <= now + look.seconds:
                continue
            self._due[name] = now + look.seconds
            failed.pop(name, None)
            with collecting_failures() as failures:
                found[name] = look.read(self.seen, now)
            if failures:
                failed[name] = "; ".join(failures)
        self.seen = self.seen.model_copy(update={**found, "failed": failed})
        return self.seen


def load(path: Path = PATH) -> Health:
    """What the last look saw; nothing when there was none since the start."""
    try:
        return Health.model_validate_json(path.read_bytes())
    except (OSError, ValidationError):
        return Health()


def save(seen: Health, path: Path = PATH) -> None:
    """Replace the file, which lies in memory. Raises OSError."""
    write_atomically(path, seen.model_dump_json())
