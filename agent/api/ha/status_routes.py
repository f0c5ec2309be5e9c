"""The current state of HA."""

from __future__ import annotations

from agent.api.ha.state import format_sid, list_resources, read_overview
from agent.api.inventory import call_as_reader
from agent.api.parameters import Parameters
from agent.api.routing import route
from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.core.operation import Request
from agent.ha.model import HaGuest
from agent.monitoring.inventory.operations import read_inventory


@route("GET", "/cluster/ha/status/current")
def list_ha_status(_params: Parameters) -> list[dict[str, object]]:
    """List the state of the quorum, and of each HA-managed guest."""
    quorate = not local_daemons.is_cluster_configured() or _read_nodes()[0]
    quorum = {"id": "quorum", "type": "quorum", "node": local_node_name(), "quorate": int(quorate)}
    services = (
        {
            "id": f"service:{sid}",
            "type": "service",
            "sid": sid,
            "status": f"{sid} ({each['node']}, {each['state']})",
            **each,
        }
        for sid, each in _read_services().items()
    )
    return [{**quorum, "status": "OK" if quorate else "no quorum"}, *services]


@route("GET", "/cluster/ha/status/manager_status")
def read_manager_status(_params: Parameters) -> dict[str, object]:
    """Return the state of the quorum, the nodes and the HA-managed guests."""
    quorate, nodes = _read_nodes() if local_daemons.is_cluster_configured() else (True, {})
    return {
        "quorum": {"node": local_node_name(), "quorate": int(quorate)},
        "manager_status": {"node_status": nodes, "service_status": _read_services()},
    }


def _read_nodes() -> tuple[bool, dict[str, str]]:
    found = call_as_reader(read_inventory, Request())
    return found.quorate, {x.name: "online" if x.online else "unknown" for x in found.nodes}


def _read_services() -> dict[str, dict[str, object]]:
    return {
        format_sid(guest): {
            "node": resource.node or guest.node,
            "state": _format_state(resource),
            "request_state": resource.wanted,
        }
        for guest, resource in list_resources(read_overview())
    }


def _format_state(resource: HaGuest) -> str:
    return {"failed": "error", "migrating": "migrate"}.get(resource.state, resource.state)
