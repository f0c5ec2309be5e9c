"""Finds a server that answers a member's request."""

from __future__ import annotations

from agent.core.caller import acting_as
from agent.core.errors import SlipwayError
from agent.core.operation import Operation, RequestT, ResultT
from agent.runtime.dispatch import router
from agent.runtime.dispatch.member_calls import THIS_MEMBER
from agent.storage.ceph.client import UNREACHABLE, CephUnavailableError
from agent.storage.ceph.model import STATUS_HINT, Members


def call_server(
    operation: Operation[RequestT, ResultT], request: RequestT, members: Members
) -> ResultT:
    """Run an operation here if this is a server, and otherwise on the first that succeeds.

    Raises CephUnavailableError.
    """
    reason = "no node with Ceph's daemons is online"
    for node in sorted(members.list_online_servers(), key=lambda name: name != members.own):
        try:
            if node == members.own:
                return operation(request)
            with acting_as(THIS_MEMBER):
                return router.call(operation, request, node)
        except SlipwayError as error:
            reason = error.message
            # Without a quorum of the monitors, each further server would wait just as long.
            if reason.startswith(UNREACHABLE):
                break
    raise CephUnavailableError(reason, hint=STATUS_HINT)
