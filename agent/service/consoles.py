"""Serves a guest's console in a worker process, or relays it from the guest's node."""

from __future__ import annotations

import socket
from contextlib import ExitStack

from agent.cluster.names import local_node_name
from agent.core.caller import Caller, acting_as
from agent.core.failure import Failure
from agent.guests.consoles.devices import open_console
from agent.guests.consoles.model import ConsoleRequest
from agent.guests.consoles.operations import admit_to_console
from agent.guests.consoles.session import run_session
from agent.runtime.dispatch import protocol, router
from agent.runtime.dispatch.protocol import Call, Reply
from agent.service.identity import LocalPeer, MemberPeer, identify_caller
from agent.service.relay import relay_sockets
from agent.service.streams import HEAD, forward_call
from agent.service.worker import send_unless_gone


def serve_console(call: Call, peer: LocalPeer | MemberPeer, client: socket.socket) -> None:
    """Send the HTTP response: one Reply, and after a result the console's output."""
    with ExitStack() as stack:
        try:
            caller = identify_caller(peer, call.caller)
            request = admit_to_console.parse_request(call.request)
            node = _admit(request, caller, peer)
            if node != local_node_name():
                member = stack.enter_context(router.connect_to_node(node))
                forward_call(protocol.CONSOLE_ROUTE, request, caller, member)
                relay_sockets(client, member)
                return
            console = stack.enter_context(open_console(request))
        except Exception as error:
            send_unless_gone(client, HEAD + Reply(error=Failure.from_exception(error)).encode())
            return
        send_unless_gone(client, HEAD + Reply(result={"node": node}).encode())
        run_session(client, console)


def _admit(request: ConsoleRequest, caller: Caller, peer: LocalPeer | MemberPeer) -> str:
    """Return the guest's node. Raises SlipwayError if the caller may not open the console."""
    if isinstance(peer, MemberPeer):
        # The member has just called the operation, so the audit log has this session.
        router.admit(admit_to_console, request, caller)
        return admit_to_console(request).node
    with acting_as(caller):
        return router.call(admit_to_console, request).node
