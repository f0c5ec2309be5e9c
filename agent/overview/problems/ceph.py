"""Problems of the Ceph cluster. Each node with Ceph disks reports them; they are listed once."""

from __future__ import annotations

from collections.abc import Iterator

from agent.ceph.health import UNREACHABLE
from agent.ceph.model import HealthCheck
from agent.overview.model import AlertLevel, Overview, Problem
from agent.overview.problems.cluster import REBOOT_GRACE_SECONDS
from agent.overview.problems.common import get_section_value

# The warnings that a node causes when it stops as planned.
PLANNED_STOP_CODES = ("MON_DOWN", "OSD_DOWN", "OSD_FLAGS", "OSD_HOST_DOWN", "PG_DEGRADED")


def evaluate_ceph(found: Overview) -> Iterator[Problem]:
    """Yield Ceph's health checks, from the newest report of a node that reaches the monitors."""
    reports = {
        node: health
        for node, answer in found.nodes.items()
        if not answer.error and (health := get_section_value(answer, "health"))
    }
    views = [
        [HealthCheck.model_validate(check) for check in health["ceph"]]
        for health in sorted(reports.values(), key=lambda health: -health.get("time", 0))
        if health.get("ceph") is not None
    ]
    checks = min(views, key=lambda view: UNREACHABLE in view, default=[])
    without_ceph = {node for node, health in reports.items() if health.get("ceph") is None}
    is_planned = bool(_list_stopping_nodes(found) - without_ceph)
    for check in checks:
        level: AlertLevel = "danger" if check.severity == "critical" else "warning"
        is_expected = is_planned and level == "warning" and check.code in PLANNED_STOP_CODES
        yield Problem(
            name=f"cluster/ceph/{check.code.lower()}",
            level="info" if is_expected else level,
            what=f"Ceph: {check.message}",
            todo="" if is_expected else check.advice,
        )


def _list_stopping_nodes(found: Overview) -> set[str]:
    """Return the nodes that are in maintenance or rebooting."""
    planned = get_section_value(found.cluster, "maintenance") or {}
    leaving = planned.get("leaving", {}).items()
    return {*planned.get("nodes", ()), *(x for x, age in leaving if age < REBOOT_GRACE_SECONDS)}
