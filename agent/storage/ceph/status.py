"""Collects the status of the cluster's Ceph."""

from __future__ import annotations

from agent.core.errors import SlipwayError
from agent.node.ceph import GIB, plan_monitor_memory
from agent.storage.ceph import client, health, plan, pools, query, tuning
from agent.storage.ceph.model import (
    POOL,
    CephCluster,
    CephNode,
    CephPool,
    CephProblem,
    CephStatus,
    Members,
    Osd,
)

# The overview and the web UI wait for the status.
TIMEOUT_SECONDS = 8


def read_server_status(members: Members, cluster: CephCluster) -> CephStatus:
    """Return what the monitors report to this server. Raises TransientError."""
    with client.connect(seconds=TIMEOUT_SECONDS) as ceph:
        found, monitors = ceph.ask("status"), query.read_monitors(ceph)
        osds = _read_disks(ceph, cluster)
        guest_pools = _measure_pools(ceph, osds, cluster.copies)
        profile, version = tuning.find_profile(tuning.read_values(ceph)), query.read_version(ceph)
        blocked = query.read_blocked_addresses(ceph)
    checks = health.translate_checks(found["health"]["checks"], osds, monitors, cluster.held)
    ratios = (found["pgmap"].get(f"{kind}_ratio", 0) for kind in ("degraded", "misplaced"))
    main = next((each for each in guest_pools if each.name == POOL), None)
    risks = health.list_risks(osds, guest_pools, cluster.copies)
    return CephStatus(
        used_bytes=main.used_bytes if main else 0,
        available_bytes=main.available_bytes if main else 0,
        pools=tuple(guest_pools),
        profile=profile,
        version=version,
        recovering_percent=round(min(sum(ratios), 1) * 100, 1),
        monitors=tuple(monitors),
        disks=tuple(osds),
        blocked=members.select_blocked(blocked),
        problems=(*checks, *health.list_failed_disks(osds), *risks),
    )


def _read_disks(ceph: client.Ceph, cluster: CephCluster) -> list[Osd]:
    osds = query.read_osds_with_sizes(ceph)
    memory = query.read_memory_targets(ceph, osds)
    return [
        x.model_copy(
            update={
                "is_retiring": x.uuid in cluster.retiring,
                "memory_bytes": memory.get(x.node, 0),
            }
        )
        for x in osds
    ]


def _measure_pools(ceph: client.Ceph, osds: list[Osd], copies: int) -> list[CephPool]:
    usage, measured = {each["name"]: each["stats"] for each in ceph.ask("df")["pools"]}, []
    for pool in pools.read_pools(ceph):
        found = usage.get(pool.name, {})
        free = plan.limit_available(found.get("max_avail", 0), pool.select_disks(osds), copies)
        sizes = {"used_bytes": found.get("stored", 0), "available_bytes": free}
        measured.append(pool.model_copy(update=sizes))
    return measured


def _count_reserved(name: str, node: CephNode, osds: tuple[Osd, ...]) -> int:
    """The operator may have changed what the node has planned."""
    own = sum(each.memory_bytes for each in osds if each.node == name)
    return own + plan_monitor_memory(node.memory * GIB) if own else node.reserved_bytes


def describe_outage(error: SlipwayError, cluster: CephCluster) -> CephStatus:
    """Return the status of a cluster whose monitors do not respond."""
    problem = CephProblem(
        name="UNREACHABLE",
        level="critical" if cluster.is_ready else "warning",
        what=error.message,
        todo=f"More than half of these monitors must run: {', '.join(cluster.monitors)}. On "
        "their nodes, see: journalctl --unit 'ceph-mon@*' --unit slipway-ceph",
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
            "reserved_bytes": {
                name: _count_reserved(name, x, status.disks) for name, x in nodes if x.is_server
            },
            "cephfs": members.settings.cephfs,
            "problems": problems,
        }
    )
