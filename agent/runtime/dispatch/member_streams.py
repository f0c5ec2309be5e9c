"""Connects to another member's service for transfers that are too large for a call."""

from __future__ import annotations

import socket
from collections.abc import Iterable
from http import HTTPStatus
from http.client import HTTPException, HTTPResponse

from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.corosync_conf import CorosyncNode
from agent.core.errors import TransientError
from agent.core.operation import Request
from agent.runtime.dispatch import client
from agent.runtime.dispatch.protocol import Call, Reply

# A frozen service still accepts connections.
HANDSHAKE_SECONDS = 15.0


class UnknownRoute(TransientError):
    """The member runs a release that lacks the route."""


def find_member(host: str) -> CorosyncNode | None:
    """Return the member that has this name or address. Raises SlipwayError."""
    conf = corosync_conf.read_corosync_conf()
    return next((x for x in (conf.nodes if conf else ()) if host in (x.name, *x.addresses)), None)


def connect_promptly(node: CorosyncNode) -> socket.socket:
    """Connect to a member's service, or soon raise ServiceUnreachable."""
    return client.connect_to_member(node.name, node.addresses, handshake_seconds=HANDSHAKE_SECONDS)


def send_stream(node: CorosyncNode, route: str, request: Request, parts: Iterable[bytes]) -> None:
    """Send a call, and then its data once the member has accepted it. Raises SlipwayError."""
    body = Call(request=request.model_dump(mode="json")).model_dump_json().encode()
    head = f"POST {route} HTTP/1.1\r\nHost: slipway\r\nContent-Length: {len(body)}\r\n\r\n"
    try:
        with connect_promptly(node) as connection, HTTPResponse(connection) as response:
            connection.settimeout(client.SILENCE_SECONDS)
            connection.sendall(head.encode() + body)
            response.begin()
            if response.status == HTTPStatus.NOT_FOUND:
                raise UnknownRoute(f"{node.name} runs an older release")
            _check_reply(response, node)
            for part in parts:
                connection.sendall(part)
            _check_reply(response, node)
    except (OSError, HTTPException) as error:
        raise TransientError(f"the transfer to {node.name} has failed: {error}") from error


def _check_reply(response: HTTPResponse, node: CorosyncNode) -> None:
    if not (line := response.readline()).endswith(b"\n"):
        raise ConnectionError("the connection was lost")
    if failure := Reply.model_validate_json(line).error:
        error = failure.to_exception()
        error.where = f"on {node.name}"
        raise error
