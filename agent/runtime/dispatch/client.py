"""Calls the service of this node or of another member."""

from __future__ import annotations

import socket
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse

from pydantic import ValidationError

from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import ports
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.progress import current_listener
from agent.runtime.dispatch import protocol
from agent.runtime.dispatch.protocol import Call, Reply
from agent.runtime.dispatch.tls import make_tls_context, parse_peer_name

CONNECT_SECONDS = 3.0
# The service sends a line every few seconds, so this much silence means that it or its node died.
SILENCE_SECONDS = 60.0


class ServiceUnreachable(TransientError):
    """The request was not sent, so nothing has happened."""


def connect_locally() -> socket.socket:
    """Connect to this node's service. Raises ServiceUnreachable."""
    connection = socket.socket(socket.AF_UNIX)
    try:
        connection.connect(str(protocol.SOCKET))
    except OSError as error:
        connection.close()
        raise ServiceUnreachable(
            f"this node's service does not respond: {error.strerror}",
            hint="Run the command as root, or start the service: systemctl start slipway-api",
        ) from error
    return connection


def connect_to_member(
    node: str,
    addresses: Sequence[str],
    folder: ClusterStateDir = ClusterStateDir(),
    handshake_seconds: float = SILENCE_SECONDS,
) -> socket.socket:
    """Connect to a member's service over the first link that works. Raises ServiceUnreachable."""
    context, reason = make_tls_context(folder, server=False), ""
    for address in addresses:
        try:
            with socket.create_connection((address, ports.OPERATIONS), CONNECT_SECONDS) as plain:
                plain.settimeout(handshake_seconds)
                connection = context.wrap_socket(plain, server_hostname=node)
        except OSError as error:
            reason = error.strerror or str(error)
            continue
        if parse_peer_name(connection.getpeercert()) == node:
            return connection
        connection.close()
        reason = "it has no node certificate"
    raise ServiceUnreachable(
        f"the service of {node} does not respond: {reason}",
        hint=f"Check the node with `slipway cluster status`, or run the command on {node}.",
    )


@contextmanager
def open_document(
    connection: socket.socket, path: str, seconds: float, headers: Mapping[str, str] | None = None
) -> Iterator[HTTPResponse]:
    """Send a GET, and yield the response. The connection is closed.

    Raises TimeoutError after `seconds` of silence, OSError or HTTPException.
    """
    with connection, closing(HTTPConnection("slipway")) as http:
        connection.settimeout(seconds)
        http.sock = connection
        http.request("GET", path, headers=headers or {})
        with http.getresponse() as response:
            yield response


def send_call(connection: socket.socket, name: str, call: Call) -> Reply:
    """Send a call, report its messages, and return its outcome. The connection is closed.

    Raises the operation's error, or TransientError if the connection is lost.
    """
    body = call.model_dump_json().encode()
    with connection, closing(HTTPConnection("slipway")) as http:
        if len(body) > protocol.MAX_CALL_BYTES:
            raise SlipwayError("the request is larger than 1 MiB", code=ErrorCode.INVALID)
        connection.settimeout(SILENCE_SECONDS)
        http.sock = connection
        for reply in _read_replies(http, name, body):
            if reply.error:
                raise reply.error.to_exception()
            if not reply.message:
                return reply
            current_listener()(reply.message)
    raise TransientError(
        "outcome unknown: the connection to the node's service was lost",
        hint="Check the result, and repeat the command if necessary. See: slipway events",
    )


def _read_replies(http: HTTPConnection, name: str, body: bytes) -> Iterator[Reply]:
    with suppress(OSError, HTTPException, ValidationError):
        headers = {"Content-Type": "application/json"}
        http.request("POST", protocol.ROUTE.format(name=name), body, headers)
        for line in http.getresponse():
            if line.strip():
                yield Reply.model_validate_json(line)
