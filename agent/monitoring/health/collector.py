"""Runs the periodic health checks and saves their results in a file.

All checks run in one long-lived process, because starting Python each time would cost more than the
checks do. Expensive checks run less often.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from pydantic import ValidationError

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.files import write_atomically
from agent.monitoring.health import (
    bmc,
    certificates,
    clock,
    encryption,
    fail_counts,
    host_keys,
    io_stats,
    memory,
    mirrors,
    multipath,
    nics,
    pools,
    sensors,
    smart,
    space,
    updates,
)
from agent.monitoring.health.isolation import collect_failures
from agent.monitoring.health.model import FIVE_MINUTES, HealthReport

HEALTH_PATH = Path("/run/slipway/health.json")
TEN_MINUTES, HALF_DAY = 600.0, 43200.0
# Takes the previous results and the time, and returns the new value. Any exception is reported as a
# failure.
CheckFunction = Callable[[HealthReport, float], object]


@dataclass(frozen=True)
class HealthCheck:
    """A health check. `seconds` is its interval; 0 runs it in every round."""

    read: CheckFunction
    seconds: float = 0.0


# The key is the field of `Health` that the check fills.
HEALTH_CHECKS: Mapping[str, HealthCheck] = {
    "disks": HealthCheck(smart.SmartPoller().read),
    "pools": HealthCheck(pools.read_pools),
    "spaces": HealthCheck(space.read_usage),
    "memory": HealthCheck(memory.read_memory),
    "ecc": HealthCheck(memory.read_ecc),
    "uplinks": HealthCheck(nics.read_uplinks),
    "luns": HealthCheck(multipath.read_lun_paths),
    "mirrors": HealthCheck(mirrors.read_mirrors),
    "clock": HealthCheck(clock.read_clock_sync_status),
    "certificates": HealthCheck(certificates.read_certificates),
    "updates": HealthCheck(updates.read_pending_updates, HALF_DAY),
    "waits": HealthCheck(io_stats.read_disk_latency),
    "errors": HealthCheck(io_stats.read_nic_error_rates),
    "hot": HealthCheck(sensors.read_overheated_sensors),
    "beyond": HealthCheck(sensors.read_bmc_faults, TEN_MINUTES),
    "unlocking": HealthCheck(encryption.read_unlock_problems),
    "host_keys": HealthCheck(host_keys.read_host_keys, TEN_MINUTES),
}


def make_cluster_checks(cluster: ClusterSnapshot) -> dict[str, HealthCheck]:
    """Return the checks that need Pacemaker's status. The caller refreshes it for each round."""
    return {
        "restarts": HealthCheck(partial(fail_counts.read_fail_counts, cluster=cluster)),
        "bmcs": HealthCheck(partial(bmc.read_bmc_problems, cluster=cluster), FIVE_MINUTES),
    }


@dataclass
class HealthCollector:
    """Schedules the health checks. `seen` holds the latest results."""

    seen: HealthReport = HealthReport()
    looks: Mapping[str, HealthCheck] = field(default_factory=lambda: HEALTH_CHECKS)
    _due: dict[str, float] = field(default_factory=dict)

    def look(self, now: float) -> HealthReport:
        """Run the checks that are due. A check that fails keeps its previous result."""
        results: dict[str, object] = {"time": now}
        failed = dict(self.seen.failed)
        for name, check in self.looks.items():
            # The clock may have been set back.
            if now < self._due.get(name, now) <= now + check.seconds:
                continue
            self._due[name] = now + check.seconds
            failed.pop(name, None)
            with collect_failures() as failures:
                results[name] = check.read(self.seen, now)
            if failures:
                failed[name] = "; ".join(failures)
        self.seen = self.seen.model_copy(update={**results, "failed": failed})
        return self.seen


def load(path: Path = HEALTH_PATH) -> HealthReport:
    """Read the latest results, which are empty if no check has run since the boot."""
    try:
        return HealthReport.model_validate_json(path.read_bytes())
    except (OSError, ValidationError):
        return HealthReport()


def save(seen: HealthReport, path: Path = HEALTH_PATH) -> None:
    """Write the results to their file on tmpfs. Raises OSError."""
    write_atomically(path, seen.model_dump_json())
