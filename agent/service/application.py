"""The routes of the node's service: one for each operation, streams, and the status reports."""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from typing import Any

from pydantic import ValidationError
from starlette.applications import Starlette
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response, StreamingResponse
from starlette.routing import Route
from starlette.types import Receive, Scope, Send

from agent.cluster.names import local_node_name
from agent.core.caller import acting_as
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.failure import Failure
from agent.core.operation import Operation
from agent.core.progress import Message, listening
from agent.monitoring.overview.model import SUBJECTS, ReportSubject
from agent.runtime.dispatch import protocol, router
from agent.runtime.dispatch.protocol import Call, Reply
from agent.service.consoles import serve_console
from agent.service.identity import LocalPeer, MemberPeer, identify_caller
from agent.service.relay import Duplex, relay_streams
from agent.service.uploads import serve_upload
from agent.service.worker import start_worker, stream_from_worker

JSON_LINES = "application/x-ndjson"
# The key of the connection's LocalPeer or MemberPeer in the ASGI state; None on loopback.
PEER = "peer"
# The key of a context manager that takes the connection from the HTTP server, and yields a Duplex.
TAKE_OVER = "take over"
STREAMS = {protocol.CONSOLE_ROUTE: serve_console, protocol.UPLOAD_ROUTE: serve_upload}


class StreamResponse(Response):
    """Connects the client to a worker, which writes the whole response."""

    def __init__(self, work: Callable[[socket.socket], None]) -> None:
        super().__init__()
        self._work = work

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async with (
            scope["state"][TAKE_OVER]() as client,
            start_worker(self._work, must_finish=False) as worker,
        ):
            writer = worker.writer
            await relay_streams(client, Duplex(worker.reader, writer.transport, writer.drain))


def make_application(
    operations: Mapping[str, Operation[Any, Any]], read_report: Callable[[ReportSubject], bytes]
) -> Starlette:
    """Create the application."""

    async def call(request: Request) -> Response:
        peer, name = request.scope["state"][PEER], request.path_params.get("name")
        # The loopback port does not identify its clients.
        if peer is None:
            return _refuse(HTTPStatus.FORBIDDEN, "this port serves only status reports")
        if name is not None and name not in operations:
            return _refuse(HTTPStatus.NOT_FOUND, "this node has no such operation")
        try:
            body = await _read_body(request)
            if body is None:
                return _refuse(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "the request exceeds 1 MiB")
            parsed = Call.model_validate_json(body)
        except (ValidationError, ClientDisconnect):
            return _refuse(HTTPStatus.BAD_REQUEST, "the request is not a valid call")
        if name is None:
            return StreamResponse(partial(STREAMS[request.scope["path"]], parsed, peer))
        work = partial(_serve_call, operations[name], parsed, peer)
        lines = stream_from_worker(
            work, request.is_disconnected, must_finish=operations[name].changes
        )
        return StreamingResponse(lines, media_type=JSON_LINES)

    reports = [Route(f"/{x}", partial(_serve_report, partial(read_report, x))) for x in SUBJECTS]
    calls = [Route(x, call, methods=["POST"]) for x in (protocol.ROUTE, *STREAMS)]
    return Starlette(routes=[*calls, *reports])


async def _serve_report(read: Callable[[], bytes], request: Request) -> Response:
    # Every account can reach the Unix socket, and a report is not filtered by role.
    if isinstance(request.scope["state"][PEER], LocalPeer):
        return _refuse(HTTPStatus.FORBIDDEN, "this socket serves no status reports")
    chunks = stream_from_worker(
        lambda send: send(read()), request.is_disconnected, must_finish=False
    )
    document = b"".join([chunk async for chunk in chunks]).strip()
    status = HTTPStatus.OK if document else HTTPStatus.INTERNAL_SERVER_ERROR
    return Response(document, status, media_type="application/json")


async def _read_body(request: Request) -> bytes | None:
    """Return the body, or None as soon as it is too large."""
    body = bytearray()
    async for chunk in request.stream():
        body += chunk
        if len(body) > protocol.MAX_CALL_BYTES:
            return None
    return bytes(body)


def _refuse(status: HTTPStatus, message: str) -> Response:
    codes = {HTTPStatus.FORBIDDEN: ErrorCode.FORBIDDEN, HTTPStatus.NOT_FOUND: ErrorCode.NOT_FOUND}
    error = Failure(code=codes.get(status, ErrorCode.INVALID), message=message)
    return Response(Reply(error=error).encode(), status, media_type=JSON_LINES)


def _serve_call(
    operation: Operation[Any, Any],
    call: Call,
    peer: LocalPeer | MemberPeer,
    send: Callable[[bytes], None],
) -> None:
    """Run a call in the worker process, and send its messages and its outcome."""
    sending = threading.Lock()

    def send_reply(reply: Reply) -> None:
        with sending:
            send(reply.encode())

    def relay(message: Message) -> None:
        text = message.text.encode(errors="replace").decode()
        send_reply(Reply(message=replace(message, text=text)))

    try:
        caller = identify_caller(peer, call.caller)
        try:
            request = operation.parse_request(call.request)
        except SlipwayError:
            # Correcting the request would not help a caller who lacks the role.
            router.authorize(operation, caller)
            raise
        # A forwarded call is never forwarded again, so it cannot circle.
        node = local_node_name() if isinstance(peer, MemberPeer) else call.node
        with acting_as(caller), listening(relay):
            outcome = router.submit(operation, request, node)
        if isinstance(outcome, router.StartedTask):
            send_reply(Reply(task=outcome.id))
        else:
            send_reply(Reply(result=operation.dump_result(outcome)))
    except Exception as error:
        send_reply(Reply(error=Failure.from_exception(error)))
