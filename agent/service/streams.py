"""What the routes have in common whose connection carries a stream after the call."""

from __future__ import annotations

import socket
from dataclasses import replace
from http import HTTPStatus

from agent.core.caller import Caller, Role
from agent.core.operation import Request
from agent.runtime.dispatch.protocol import Call
from agent.service.relay import detect_dead_peer

# The response has no length and no chunks; it ends with the connection.
HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nConnection: close\r\n\r\n"


def format_head(status: HTTPStatus, length: int = 0, *headers: str) -> bytes:
    """Return the head of a response whose body has a known length."""
    lines = (f"HTTP/1.1 {status.value} {status.phrase}", f"Content-Length: {length}", *headers)
    return "\r\n".join((*lines, "Connection: close", "", "")).encode()


def forward_call(route: str, request: Request, caller: Caller, member: socket.socket) -> None:
    """Send the call to another member, whose response is then relayed."""
    forwarded = replace(caller, role=min(caller.role, Role.ADMINISTRATOR))
    body = Call(request=request.model_dump(mode="json"), caller=forwarded).model_dump_json()
    head = f"POST {route} HTTP/1.1\r\nHost: slipway\r\n"
    detect_dead_peer(member)
    member.sendall(f"{head}Content-Length: {len(body.encode())}\r\n\r\n{body}".encode())
