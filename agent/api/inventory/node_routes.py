"""The routes that describe a node and its guests."""

from __future__ import annotations

from http import HTTPStatus

from pydantic import Field

from agent.api.errors import ApiError
from agent.api.guests import GUEST_KINDS, GuestType, find_guest
from agent.api.inventory import call_as_reader, rows
from agent.api.inventory.rows import Row
from agent.api.inventory.view import CACHE
from agent.api.parameters import Flag, NodeParameters, Parameters, Vmid
from agent.api.routing import route
from agent.core.caller import Role, current_caller
from agent.guests.numbers.model import NumberedGuest
from agent.monitoring.inventory.operations import GuestStateRequest, read_guest_state


class GuestListParameters(NodeParameters):
    """Names a node and a kind of guest."""

    kind: GuestType
    full: Flag = Field(False, description="The list has all fields with either value.")


class GuestParameters(NodeParameters):
    """Names a guest."""

    kind: GuestType
    vmid: Vmid


@route("GET", "/nodes")
async def list_nodes(_params: Parameters) -> bytes:
    """List the nodes. Their usage needs a role on the whole cluster."""
    return (await CACHE.read()).list_resources("node")


@route("GET", "/nodes/{node}/status")
async def read_node_status(params: NodeParameters) -> Row:
    """Return a node's CPUs, memory, root file system and uptime."""
    if (caller := current_caller()).role < Role.VIEWER:
        message = f"Permission check failed: {caller.name} has no role on the whole cluster"
        raise ApiError(HTTPStatus.FORBIDDEN, message)
    usage = (await CACHE.read()).find_node(params.node).usage
    if usage is None:
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"node {params.node} does not respond")
    return rows.format_node_status(usage.host)


@route("GET", "/nodes/{node}/subscription")
async def read_subscription(params: NodeParameters) -> Row:
    """Report that the node has no subscription, which Slipway does not need."""
    (await CACHE.read()).find_node(params.node)
    return {"status": "notfound"}


@route("GET", "/nodes/{node}/{kind:qemu|lxc}")
async def list_node_guests(params: GuestListParameters) -> bytes:
    """List the caller's guests of this kind on a node, with their usage."""
    return (await CACHE.read()).list_node_guests(params.node, params.kind)


@route("GET", "/nodes/{node}/{kind:qemu|lxc}/{vmid}/status/current")
def read_guest_status(params: GuestParameters) -> Row:
    """Return a guest's state and usage, as its node reports them now."""
    guest = find_guest(params.vmid, GUEST_KINDS[params.kind], params.node)
    request = GuestStateRequest(guest=NumberedGuest(guest.vmid, guest.key, guest.node))
    state = call_as_reader(read_guest_state, request)
    return rows.format_guest_status(state.entry, state.host)
