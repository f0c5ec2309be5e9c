"""Collects the status of the cluster's Ceph."""

from __future__ import annotations

from agent.core.errors import SlipwayError
from agent.storage.ceph import client, health, plan, query
from agent.storage.ceph.model import POOL, CephCluster, CephProblem, CephStatus, Members

# The overview and the web UI wait for the status.
TIMEOUT_SECONDS = 8


def read_server_status(members: Members, cluster: CephCluster) -> CephStatus:
    """Return what the monitors report to this server. Raises TransientError."""
    with client.connect(seconds=TIMEOUT_SECONDS) as ceph:
        found, monitors = ceph.ask("status"), query.read_monitors(ceph)
        osds = [
            each.model_copy(update={"is_retiring": each.uuid in cluster.retiring})
            for each in query.read_osds_with_sizes(ceph)
        ]
        pool = {each["name"]: each["stats"] for each in ceph.ask("df")["pools"]}.get(POOL, {})
        blocked = query.read_blocked_addresses(ceph)
    checks = health.translate_checks(found["health"]["checks"], osds, monitors, cluster.held)
    ratios = (found["pgmap"].get(f"{kind}_ratio", 0) for kind in ("degraded", "misplaced"))
    return CephStatus(
        used_bytes=pool.get("stored", 0),
        available_bytes=plan.limit_available(pool.get("max_avail", 0), osds, cluster.copies),
        recovering_percent=round(min(sum(ratios), 1) * 100, 1),
        monitors=tuple(monitors),
        disks=tuple(osds),
        blocked=members.select_blocked(blocked),
        problems=(*checks, *health.list_failed_disks(osds)),
    )


def describe_outage(error: SlipwayError, cluster: CephCluster) -> CephStatus:
    """Return the status of a cluster whose monitors do not respond."""
    problem = CephProblem(
        name="UNREACHABLE",
        level="critical" if cluster.is_ready else "warning",
        what=error.message,
        todo=f"Two of these monitors must run: {', '.join(cluster.monitors)}. On their nodes, "
        "see: journalctl --unit 'ceph-mon@*' --unit slipway-ceph",
    )
    return CephStatus(problems=(problem,))


def complete_status(status: CephStatus, members: Members) -> CephStatus:
    """Add what the cluster's records say."""
    cluster, nodes = members.cluster, sorted(members.nodes.items())
    problems = (*status.problems, *health.list_node_problems(members))
    facts = cluster.model_dump(include={"fsid", "network", "copies"}) if cluster else {}
    return status.model_copy(
        update={
            **facts,
            "state": "ready" if cluster and cluster.is_ready else "forming",
            "health": health.rate_problems(problems),
            "reserved_bytes": {name: x.reserved_bytes for name, x in nodes if x.is_server},
            "problems": problems,
        }
    )
