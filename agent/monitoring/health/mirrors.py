"""The state of this node's copies of mirrors."""

from __future__ import annotations

from agent.monitoring.health.model import HealthReport
from agent.storage.drbd.health import Condition, assess_copy
from agent.storage.drbd.state import list_mirrors, read_state


def read_mirrors(_before: HealthReport, _now: float) -> dict[str, Condition]:
    """Return each mirror's condition by its name."""
    return {name: assess_copy(name, read_state(each)) for name, each in list_mirrors().items()}
