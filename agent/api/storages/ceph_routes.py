"""The status of the cluster's Ceph, as a subset of what `ceph status` prints."""

from __future__ import annotations

from http import HTTPStatus

from agent.api.errors import ApiError
from agent.api.parameters import NodeParameters, Parameters
from agent.api.routing import route
from agent.core.operation import Request
from agent.runtime.dispatch.router import call
from agent.storage.ceph.model import CephProblem, CephStatus
from agent.storage.ceph.operations import read_status

# Clients recognize a cluster without Ceph by the first words.
NOT_SET_UP = "pveceph configuration not initialized - see: slipway ceph init --help"
HEALTH = {
    "ok": "HEALTH_OK",
    "info": "HEALTH_OK",
    "warning": "HEALTH_WARN",
    "critical": "HEALTH_ERR",
}


@route("GET", "/cluster/ceph/status")
def read_ceph_status(_params: Parameters) -> dict[str, object]:
    """Return Ceph's health, monitors and capacity. It needs a role on the whole cluster."""
    return _describe_status(call(read_status, Request()))


@route("GET", "/nodes/{node}/ceph/status")
def read_ceph_status_on_node(params: NodeParameters) -> dict[str, object]:
    """Return Ceph's status as a node sees it. It needs a role on the whole cluster."""
    return _describe_status(call(read_status, Request(), params.node))


def _describe_status(status: CephStatus) -> dict[str, object]:
    if status.state == "absent":
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, NOT_SET_UP)
    checks = {each.name: _describe_check(each) for each in status.problems}
    return {
        "fsid": status.fsid,
        "health": {"status": HEALTH[status.health], "checks": checks, "mutes": []},
        "quorum_names": [each.name for each in status.monitors if each.in_quorum],
        **(_describe_maps(status) if status.monitors else {}),
    }


def _describe_check(problem: CephProblem) -> dict[str, object]:
    return {
        "severity": HEALTH[problem.level],
        "summary": {"message": problem.what},
        "detail": [{"message": problem.todo}] if problem.todo else [],
    }


def _describe_maps(status: CephStatus) -> dict[str, object]:
    """As in Ceph, only `data_bytes` counts the data once; the other sizes include all copies."""
    total = sum(each.size_bytes for each in status.disks)
    used = sum(each.used_bytes for each in status.disks)
    monitors = [{"name": each.name} for each in status.monitors]
    return {
        "monmap": {"num_mons": len(monitors), "mons": monitors},
        "osdmap": {
            "num_osds": len(status.disks),
            "num_up_osds": sum(each.is_up for each in status.disks),
            "num_in_osds": sum(each.is_in for each in status.disks),
        },
        "pgmap": {
            "data_bytes": status.used_bytes,
            "bytes_used": used,
            "bytes_avail": total - used,
            "bytes_total": total,
        },
    }
