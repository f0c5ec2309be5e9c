"""The operation that reports this node's health."""

from __future__ import annotations

import time

from agent.access.scopes import ListScope, Visibility
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, operation
from agent.monitoring.health import collector
from agent.monitoring.health.model import HealthReport

# Results older than this mean that monitoring has stopped.
STALE_AFTER_SECONDS = 600.0


def _keep_own_guests(health: HealthReport, visible: Visibility) -> HealthReport:
    restarts = {key: count for key, count in health.restarts.items() if visible.has_key(key)}
    keys = {name: x for name, x in health.host_keys.items() if visible.has_guest(name, "container")}
    return health.model_copy(update={"restarts": restarts, "host_keys": keys})


@operation("watch.show", role=Role.VIEWER, changes=False, scope=ListScope(_keep_own_guests))
def read_health(_request: Request) -> HealthReport:
    """Read the latest health check results. Raises SlipwayError if they are outdated."""
    results = collector.load()
    if results.time and time.time() - results.time > STALE_AFTER_SECONDS:
        raise SlipwayError(
            "health monitoring has stopped",
            hint="Run: systemctl restart slipway-watch",
            code=ErrorCode.UNAVAILABLE,
        )
    return results
