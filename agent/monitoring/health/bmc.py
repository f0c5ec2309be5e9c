"""Checks that the BMCs which fence the nodes respond, before they are needed."""

from __future__ import annotations

from agent.bmc.nodes import connect_to_node, read_rejected
from agent.bmc.section import IN_USE, SECTION
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.corosync_conf import read_corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import read_local_section
from agent.core.errors import SlipwayError
from agent.monitoring.health.model import HealthReport


def read_bmc_problems(
    _before: HealthReport, _now: float, cluster: ClusterSnapshot
) -> dict[str, str]:
    """Return by node why its BMC cannot be used. Each member checks the next one's."""
    if not IN_USE.exists():
        return {}
    own, bmcs = local_node_name(), read_local_section(SECTION)
    view = cluster.view if read_corosync_conf() else None
    online = sorted({own, *(view.online if view else ())})
    node = online[(online.index(own) + 1) % len(online)]
    rejected, why = read_rejected(), "it has rejected the login"
    problems = {name: why for name, each in bmcs.items() if each.compute_digest() in rejected}
    if node in bmcs and (node != own or not read_corosync_conf()):
        try:
            with connect_to_node(node, bmcs[node]) as connection:
                connection.driver.is_on()
        except SlipwayError as error:
            problems[node] = error.message
    return problems
