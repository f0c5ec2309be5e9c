"""The ASGI application, which authenticates a request, decodes it, and runs its route."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Any, BinaryIO
from urllib.parse import quote

from pydantic_core import to_json
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from agent.api import decoding, notices, workers
from agent.api.errors import MAX_MESSAGE_CHARACTERS, ApiError, translate_error
from agent.api.inventory import announce_change
from agent.api.routing import PREFIX, Document, Route, RouteTable, Upload, client_address
from agent.cluster.names import local_node_name
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import ErrorCode, SlipwayError

# The server moves this header into the status line, for which ASGI has no field.
REASON_HEADER = "x-reason-phrase"
HEADERS = {"cache-control": "no-store", "x-content-type-options": "nosniff"}
MAX_BODY_BYTES, MAX_PUBLIC_BODY_BYTES = 2**19, 2**14
BODY_SECONDS = 10.0
# An upload may take any time, as long as it does not stall.
UPLOAD_SILENCE_SECONDS = 60.0
QUERY_SECONDS = 120.0
ANONYMOUS = Caller("anonymous", Role.ANYONE)

# The arguments are the method, the headers and the client's address. It raises ApiError.
Authenticate = Callable[[str, Mapping[str, str], str], Awaitable[Caller]]


class Application:
    """Serves the routes."""

    def __init__(self, routes: Iterable[Route], authenticate: Authenticate) -> None:
        self._table, self._authenticate = RouteTable(routes), authenticate

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        try:
            data = await self._answer(Request(scope, receive))
            body = data if isinstance(data, Document) else b'{"data":%b}' % data
            response = Response(body, headers=HEADERS, media_type=decoding.JSON)
        except ClientDisconnect:
            return
        except Exception as error:
            response = _make_error_response(translate_error(error))
        await response(scope, receive, send)

    async def _answer(self, request: Request) -> bytes:
        address = request.client.host.removeprefix("::ffff:") if request.client else ""
        client_address.set(address)
        route, in_path = self._table.find(request.method, request.scope["path"])
        caller = ANONYMOUS
        if not route.public:
            caller = await self._authenticate(request.method, request.headers, address)
        _require_role(route, caller)
        values = decoding.merge_values(
            in_path,
            decoding.decode_form(request.scope["query_string"]),
            {} if route.takes_upload else await _read_body_values(request, route),
        )
        if in_path.get("node") == "localhost":
            values["node"] = local_node_name()
        with acting_as(caller):
            if route.runs_in_server:
                return _encode(await route.function(route.parameters.parse(values)))
            return await _run_route_in_worker(route, values, request)


def _require_role(route: Route, caller: Caller) -> None:
    if caller.highest_role < route.role:
        raise SlipwayError(
            f"Permission check failed: {caller.name} lacks the role {route.role.name.lower()}",
            code=ErrorCode.FORBIDDEN,
        )


async def _run_route_in_worker(route: Route, values: Mapping[str, Any], request: Request) -> bytes:
    params, is_change = route.parameters.parse(values), route.method != "GET"

    def run_route(stream: BinaryIO) -> bytes:
        upload = Upload(request.headers.get("content-type", ""), _read_length(request), stream)
        function = partial(route.function, *([params, upload] if route.takes_upload else [params]))
        if not is_change or route.public:
            return _encode(function())
        with notices.collecting(params) as warnings:
            data = _encode(_run_change(function))
        if not warnings:
            return data
        path = quote(request.scope["path"].removeprefix(PREFIX), safe="/:@")
        notices.record_notices(f"{route.method} {path}", warnings)
        return Document(b'{"data":%b,"warnings":%b}' % (data, to_json(warnings)))

    body = _stream_upload(request) if route.takes_upload else None
    answer = workers.stream_to_worker(run_route, body, must_finish=is_change)
    return await (answer if is_change else _wait_for_query(answer, request))


def _run_change(function: Callable[[], object]) -> object:
    """Run a route, after which every node's lists show its effect, even a partial one."""
    try:
        result = function()
    except Exception as error:
        failure = translate_error(error)
        if failure.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            announce_change()
        raise failure from None
    # A task announces its own changes.
    if not (isinstance(result, str) and result.startswith("UPID:")):
        announce_change()
    return result


async def _wait_for_query(answer: Awaitable[bytes], request: Request) -> bytes:
    """Return the answer, or cancel the query if its client disconnects or it takes too long."""
    query, disconnect = asyncio.ensure_future(answer), asyncio.ensure_future(request.receive())
    waiting: list[asyncio.Future[Any]] = [query, disconnect]
    try:
        await asyncio.wait(waiting, timeout=QUERY_SECONDS, return_when=asyncio.FIRST_COMPLETED)
        if query.done():
            return query.result()
        if disconnect.done():
            raise ClientDisconnect
        raise SlipwayError(f"the request timed out after {QUERY_SECONDS:g} seconds")
    finally:
        query.cancel()
        disconnect.cancel()


def _read_length(request: Request) -> int | None:
    length = request.headers.get("content-length")
    return None if length is None else int(length)


async def _read_body_values(request: Request, route: Route) -> dict[str, Any]:
    limit = MAX_PUBLIC_BODY_BYTES if route.public else MAX_BODY_BYTES
    too_large = ApiError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, f"the body exceeds {limit} bytes")
    if (_read_length(request) or 0) > limit:
        raise too_large
    body = bytearray()
    try:
        async with asyncio.timeout(BODY_SECONDS):
            async for chunk in request.stream():
                body += chunk
                if len(body) > limit:
                    raise too_large
    except TimeoutError:
        message = f"the body did not arrive within {BODY_SECONDS:g} seconds"
        raise ApiError(HTTPStatus.REQUEST_TIMEOUT, message) from None
    return decoding.decode_body(request.headers.get("content-type", ""), bytes(body))


async def _stream_upload(request: Request) -> AsyncIterator[bytes]:
    """Yield the body, which ends early if the client stalls or disconnects."""
    chunks = request.stream()
    with suppress(ClientDisconnect, TimeoutError):
        while chunk := await asyncio.wait_for(anext(chunks), UPLOAD_SILENCE_SECONDS):
            yield chunk


def _encode(data: object) -> bytes:
    return data if isinstance(data, bytes) else to_json(data, by_alias=True)


def _make_error_response(error: ApiError) -> Response:
    body = {"data": None, "message": error.message, "errors": error.errors}
    if not error.errors:
        del body["errors"]
    reason = re.sub(r"[^ -~]", "?", " ".join(error.message.split()))
    headers = {**HEADERS, REASON_HEADER: reason[:MAX_MESSAGE_CHARACTERS].strip()}
    return Response(to_json(body), error.status, headers, decoding.JSON)
