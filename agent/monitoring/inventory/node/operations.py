"""The operations with which a node reports on itself."""

from __future__ import annotations

from agent.access.rights import read_rights
from agent.core.caller import Role, current_caller
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.request_fields import Open
from agent.core.scope import Scope
from agent.guests.model import GuestName
from agent.monitoring import cache
from agent.monitoring.inventory.model import GuestSettings, NetworkInterface, NodeUsage
from agent.monitoring.inventory.node import network, usage
from agent.monitoring.inventory.node.guest_list import NodeGuests, read_node_guests
from agent.monitoring.inventory.settings import summarize_definition
from agent.ownership.keys import GuestKind, make_guest_key


class GuestRequest(Request):
    """Names a guest of the node that runs the operation."""

    kind: GuestKind
    name: GuestName


class NodeGuestsRequest(Request):
    """`known` is the digest in the caller's previous result."""

    known: Open[str] = ""


class GuestReading(LenientModel):
    """A guest's settings, and the node's reading of only this guest."""

    settings: GuestSettings
    node: NodeUsage


@operation("inventory.node", role=Role.VIEWER, changes=False)
def read_node_usage(_request: Request) -> NodeUsage:
    """Read the usage of this node, its guests and its storages."""
    return usage.read_node_usage()


@operation("inventory.node.guest", role=Role.VIEWER, changes=False)
def read_guest_usage(request: GuestRequest) -> GuestReading:
    """Read the usage of one guest of this node."""
    key = make_guest_key(request.kind, request.name)
    texts = usage.read_owned_definitions(key)
    summary = summarize_definition(key, texts.get(key, ""))
    return GuestReading(settings=summary, node=usage.read_guest_usage(texts, {key: summary}, key))


@operation("inventory.guests", role=Role.VIEWER, changes=False, scope=Scope())
def list_node_guests(request: NodeGuestsRequest) -> NodeGuests:
    """List the guests of this node that the caller may see, with their usage."""
    caller, rights = current_caller(), read_rights()
    found = read_node_guests(
        request.known, lambda key: rights.role_for_guest(caller, key) >= Role.VIEWER
    )
    return found.model_copy(update={"host": None}) if caller.is_limited else found


@operation("inventory.network", role=Role.VIEWER, changes=False)
def list_interfaces(_request: Request) -> tuple[NetworkInterface, ...]:
    """List this node's network interfaces, without the ports of guests."""
    return network.read_interfaces()


@operation("inventory.invalidate", role=Role.VIEWER, changes=False)
def invalidate_inventory(_request: Request) -> None:
    """Outdate this node's cached readings."""
    cache.mark_change()
