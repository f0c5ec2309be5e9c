"""Asks the cluster, and the hosts of a mirror, about their state."""

from __future__ import annotations

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import crm_mon
from agent.cluster.pacemaker.guard import read_membership
from agent.configuration import read_local_section
from agent.core.caller import Role, acting_as
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.node_entries import parse_entry_name
from agent.core.operation import Request, operation
from agent.runtime.dispatch import router
from agent.runtime.dispatch.member_calls import THIS_MEMBER
from agent.storage.drbd.device import inspect_copy
from agent.storage.drbd.plan import Peer
from agent.storage.drbd.state import STATUS_HINT, CopyState, list_mirrors
from agent.storage.entries import StorageEntries
from agent.storage.management.section import SECTION
from agent.storage.model import Drbd


class MirrorRequest(Request):
    """The name of a mirror."""

    name: str


def select_mirrors(entries: StorageEntries) -> dict[str, Drbd]:
    """Return the mirrors among the configured storages. Pure."""
    storages = ((parse_entry_name(key), each.to_storage()) for key, each in entries.items())
    return {name: each for name, each in storages if isinstance(each, Drbd)}


def list_all_mirrors() -> dict[str, Drbd]:
    """Return the mirrors of all members. Raises SlipwayError."""
    return select_mirrors(read_local_section(SECTION))


def find_own_mirror(name: str) -> Drbd:
    """Raises SlipwayError unless this node is a host of the mirror."""
    if mirror := list_mirrors().get(name):
        return mirror
    message = f"{local_node_name()} has no mirror {name}"
    raise SlipwayError(message, hint=STATUS_HINT, code=ErrorCode.NOT_FOUND)


@operation("drbd.member.state", role=Role.VIEWER, changes=False)
def read_own_copy(request: MirrorRequest) -> CopyState:
    """Return the state of this node's copy of a mirror."""
    return inspect_copy(find_own_mirror(request.name))


def read_copy(name: str, host: str) -> CopyState | None:
    """Return the state of a host's copy; None if the host does not answer."""
    try:
        with acting_as(THIS_MEMBER):
            return router.call(read_own_copy, MirrorRequest(name=name), host)
    except (SlipwayError, OSError):
        return None


def read_peer(name: str, mirror: Drbd) -> Peer:
    """Return what is known about the other host."""
    own, view, votes = local_node_name(), crm_mon.read_pacemaker(), read_membership()
    if not (view and view.quorate and own in view.online and votes and votes.quorate):
        return Peer("unknown")
    node = next((each for each in view.nodes if each.name == mirror.find_peer(own)), None)
    if node and node.unclean:
        return Peer("unknown")
    # A host whose Pacemaker was stopped may still serve.
    state = read_copy(name, node.name) if node else None
    return Peer("online" if node and (node.online or node.pending) else "gone", state)
