"""Runs the periodic health checks and saves their results in a file.

All checks run in one long-lived process, because starting Python each time would cost more than the
checks do. Expensive checks run less often.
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
# Takes the previous results and the time, and returns the new value. Any exception is reported as a
# failure.
Read = Callable[[Health, float], object]


@dataclass(frozen=True)
class Look:
    """A health check. `seconds` is its interval; 0 runs it in every round."""

    read: Read
    seconds: float = 0.0


# The key is the field of `Health` that the check fills.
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
    """Schedules the health checks. `seen` holds the latest results."""

    seen: Health = Health()
    looks: Mapping[str, Look] = field(default_factory=lambda: LOOKS)
    _due: dict[str, float] = field(default_factory=dict)

    def look(self, now: float) -> Health:
        """Run the checks that are due. A check that fails keeps its previous result."""
        results: dict[str, object] = {"time": now}
        failed = dict(self.seen.failed)
        for name, check in self.looks.items():
            # The clock may have been set back.
            if now < self._due.get(name, now) <= now + check.seconds:
                continue
            self._due[name] = now + check.seconds
            failed.pop(name, None)
            with collecting_failures() as failures:
                results[name] = check.read(self.seen, now)
            if failures:
                failed[name] = "; ".join(failures)
        self.seen = self.seen.model_copy(update={**results, "failed": failed})
        return self.seen


def load(path: Path = PATH) -> Health:
    """Read the latest results, which are empty if no check has run since the boot."""
    try:
        return Health.model_validate_json(path.read_bytes())
    except (OSError, ValidationError):
        return Health()


def save(seen: Health, path: Path = PATH) -> None:
    """Write the results to their file on tmpfs. Raises OSError."""
    write_atomically(path, seen.model_dump_json())
