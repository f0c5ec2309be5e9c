"""Failure counts of the Pacemaker resources on this node."""

from __future__ import annotations

from xml.etree.ElementTree import Element

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed, CommandTimeout
from agent.monitoring.health.model import DailyCounter, HealthReport

# The fail count of a resource that Pacemaker no longer restarts.
INFINITY = 1000000


def read_fail_counts(
    before: HealthReport, now: float, cluster: ClusterSnapshot
) -> dict[str, DailyCounter]:
    """Return the failures by resource, or the previous counts while Pacemaker is not running."""
    if not local_daemons.is_cluster_configured():
        return {}
    try:
        return parse_fail_counts(cluster.status, local_node_name(), before, now)
    except (CommandFailed, CommandTimeout):
        return before.restarts


def parse_fail_counts(
    status: Element, own: str, before: HealthReport, now: float
) -> dict[str, DailyCounter]:
    """Parse crm_mon's XML for the node `own`. Pacemaker expires its fail counts after a while."""
    histories = status.iterfind(f"node_history/node[@name='{own}']/resource_history")
    totals = {each.get("id", ""): int(each.get("fail-count", "0")) for each in histories}
    return {
        name: before.restarts.get(name, DailyCounter(total=total)).at(total, now)
        for name, total in totals.items()
        if total < INFINITY
    }
