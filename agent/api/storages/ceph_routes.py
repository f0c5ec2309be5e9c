"""The status of the cluster's Ceph, as a subset of what `ceph status` prints, and its OSDs."""

from __future__ import annotations

from http import HTTPStatus

from pydantic import Field

from agent.api.errors import ApiError
from agent.api.parameters import NodeParameters, Parameters
from agent.api.routing import route
from agent.api.tasks import start_task
from agent.core.caller import Role
from agent.core.operation import Request
from agent.runtime.dispatch.router import call
from agent.storage.ceph import osd_operations as osds
from agent.storage.ceph.model import CephProblem, CephStatus, Osd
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


class OsdParameters(NodeParameters):
    """The parameters of a route of one OSD."""

    osdid: int = Field(ge=0, lt=10**9)


class ServiceParameters(NodeParameters):
    """The parameters of a route that starts or stops a daemon."""

    service: str = Field(pattern=r"^osd\.[0-9]{1,9}$", description="An OSD, as osd.NUMBER.")


@route("GET", "/nodes/{node}/ceph/osd")
def list_osds(params: NodeParameters) -> dict[str, object]:
    """Return the OSDs of all nodes as a tree. It needs a role on the whole cluster."""
    disks = _require_ceph(call(read_status, Request(), params.node)).disks
    hosts = [
        {"name": x, "type": "host", "children": [_describe_osd(y) for y in disks if y.node == x]}
        for x in sorted({each.node for each in disks})
    ]
    return {
        "root": {"leaf": 0, "children": [{"name": "default", "type": "root", "children": hosts}]}
    }


@route("POST", "/nodes/{node}/ceph/osd/{osdid}/in", Role.ADMINISTRATOR)
def mark_osd_in(params: OsdParameters) -> None:
    """Have Ceph place data on an OSD again."""
    call(osds.mark_in, osds.OsdRequest(osd=f"osd.{params.osdid}"))


@route("POST", "/nodes/{node}/ceph/osd/{osdid}/out", Role.ADMINISTRATOR)
def mark_osd_out(params: OsdParameters) -> None:
    """Have Ceph move an OSD's data to the other disks, if they can hold it."""
    call(osds.mark_out, osds.ForceRequest(osd=f"osd.{params.osdid}"))


@route("POST", "/nodes/{node}/ceph/start", Role.ADMINISTRATOR)
def start_osd(params: ServiceParameters) -> str:
    """Start an OSD."""
    step = (osds.start_osd, osds.OsdRequest(osd=params.service))
    return start_task("srvstart", params.service, params.node, [step])


@route("POST", "/nodes/{node}/ceph/stop", Role.ADMINISTRATOR)
def stop_osd(params: ServiceParameters) -> str:
    """Stop an OSD, if the data stays available without it."""
    step = (osds.stop_osd, osds.ForceRequest(osd=params.service))
    return start_task("srvstop", params.service, params.node, [step])


def _describe_osd(osd: Osd) -> dict[str, object]:
    return {
        **{"id": osd.id, "name": osd.name, "type": "osd", "host": osd.node, "leaf": 1},
        **{"status": "up" if osd.is_up else "down", "in": int(osd.is_in)},
        **{"total_space": osd.size_bytes, "bytes_used": osd.used_bytes},
        **{"device_class": osd.device_class, "commit_latency_ms": osd.latency_ms or 0},
    }


def _require_ceph(status: CephStatus) -> CephStatus:
    if status.state == "absent":
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, NOT_SET_UP)
    return status


def _describe_status(status: CephStatus) -> dict[str, object]:
    _require_ceph(status)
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
