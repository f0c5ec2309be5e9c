"""Serves a guest's console in a worker process, or relays it from the guest's node."""

from __future__ import annotations

import socket
from contextlib import ExitStack
from dataclasses import replace

from agent.cluster.names import local_node_name
from agent.core.caller import Caller, Role, acting_as
from agent.core.failure import Failure
from agent.guests.consoles.devices import open_console
from agent.guests.consoles.model import ConsoleRequest
from agent.guests.consoles.operations import admit_to_console
from agent.guests.consoles.session import run_session
from agent.runtime.dispatch import protocol, router
from agent.runtime.dispatch.protocol import Call, Reply
from agent.service.identity import LocalPeer, MemberPeer, identify_caller
from agent.service.relay import detect_dead_peer, relay_sockets
from agent.service.worker import send_unless_gone

# The response has no length and no chunks; it ends with the connection.
HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nConnection: close\r\n\r\n"


def serve_console(call: Call, peer: LocalPeer | MemberPeer, client: socket.socket) -> None:
    """Send the HTTP response: one Reply, and after a result the console's output."""
    with ExitStack() as stack:
        try:
            caller = identify_caller(peer, call.caller)
            request = admit_to_console.parse_request(call.request)
            node = _admit(request, caller, peer)
            if node != local_node_name():
                member = stack.enter_context(router.connect_to_node(node))
                _forward(request, caller, member)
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


def _forward(request: ConsoleRequest, caller: Caller, member: socket.socket) -> None:
    forwarded = replace(caller, role=min(caller.role, Role.ADMINISTRATOR))
    body = Call(request=request.model_dump(mode="json"), caller=forwarded).model_dump_json()
    head = f"POST {protocol.CONSOLE_ROUTE} HTTP/1.1\r\nHost: slipway\r\n"
    detect_dead_peer(member)
    member.sendall(f"{head}Content-Length: {len(body.encode())}\r\n\r\n{body}".encode())
