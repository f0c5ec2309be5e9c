"""The routes that describe a node and its guests."""

from __future__ import annotations

from http import HTTPStatus
from typing import Annotated

from agent.api.errors import ApiError
from agent.api.guests import GUEST_KINDS, GuestType, find_guest
from agent.api.inventory import call_as_reader, rows
from agent.api.inventory.rows import Row
from agent.api.inventory.view import CACHE
from agent.api.notices import EITHER, NoEffect
from agent.api.parameters import Flag, NodeParameters, Parameters, Vmid
from agent.api.routing import route
from agent.core.caller import Role, current_caller
from agent.core.operation import Request
from agent.guests.numbers.model import NumberedGuest
from agent.monitoring.inventory.node.settings import list_package_updates, read_node_settings
from agent.monitoring.inventory.operations import GuestStateRequest, read_guest_state
from agent.runtime.dispatch.router import call


class GuestListParameters(NodeParameters):
    """Names a node and a kind of guest."""

    kind: GuestType
    full: Annotated[Flag, NoEffect("the list always has all fields", EITHER)] = False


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


@route("GET", "/nodes/{node}/dns")
def read_dns(params: NodeParameters) -> Row:
    """Return a node's first search domain, and its first three DNS servers."""
    found = call(read_node_settings, Request(), params.node)
    servers = {f"dns{number}": each for number, each in enumerate(found.nameservers[:3], 1)}
    return {**servers, **{"search": each for each in found.search_domains[:1]}}


@route("GET", "/nodes/{node}/time")
def read_time(params: NodeParameters) -> Row:
    """Return a node's time and time zone."""
    found = call(read_node_settings, Request(), params.node)
    return {
        "time": found.time,
        "localtime": found.time + found.utc_offset,
        "timezone": found.timezone,
    }


@route("GET", "/nodes/{node}/apt/update")
def list_updates(params: NodeParameters) -> list[Row]:
    """List a node's pending updates. Their description, section and priority are empty."""
    return [
        {
            **dict.fromkeys(("Description", "Section", "Priority"), ""),
            **dict.fromkeys(("Package", "Title"), each.name),
            **{"Version": each.new, "OldVersion": each.old},
            **{"Origin": each.origin, "Arch": each.architecture},
        }
        for each in call(list_package_updates, Request(), params.node)
    ]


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
