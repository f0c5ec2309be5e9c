"""The API's HTTPS server on uvicorn: reason phrases, timeouts, and the renewed certificate."""

from __future__ import annotations

import asyncio
import importlib
import logging
from typing import Any

import h11
import uvicorn
from starlette.types import Message, Receive, Scope, Send

from agent.api import certificate
from agent.api.application import REASON_HEADER, Application
from agent.api.authentication.credentials import authenticate
from agent.api.errors import ApiError
from agent.api.listener import SERVICE_UNIT
from agent.api.routing import load_routes
from agent.api.workers import run_in_worker
from agent.core.errors import SlipwayError
from agent.core.operation import load_operations
from agent.core.rate_limit import rate_limit_key
from agent.core.socket_activation import take_sockets
from agent.core.tls_server import (
    ENDED,
    SERVER_OPTIONS,
    ConnectionLimits,
    HttpProtocol,
    LimitedTlsServer,
)
from agent.node.web_certificate import cockpit

CONNECTIONS, PER_SOURCE = 512, 128
# The time for the TLS handshake, and again for the headers of the first request.
HEAD_SECONDS = 10.0
MAX_HEAD_BYTES = 2**15
# Clients poll every few seconds, and would often meet a connection that is just being closed.
KEEP_ALIVE_SECONDS = 30
# The time in which a client must read an answer, and send the headers of its next request.
ANSWER_SECONDS = 60.0
# Python's clients give up after five seconds of silence, although a change would still finish. Go's
# accept at most five interim responses.
INTERIM_SECONDS, INTERIM_RESPONSES = 3.5, 5
# uvicorn ticks ten times a second.
TICKS_PER_CHECK = 20

log = logging.getLogger(__name__)


class ApiProtocol(HttpProtocol):
    """A connection that has a deadline whenever the application is not working for it."""

    _deadline: asyncio.TimerHandle

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """Put this class between uvicorn and both the application and the HTTP encoder."""
        super().connection_made(transport)
        self._deadline = self.loop.call_later(HEAD_SECONDS, transport.abort)
        application, encode = self.app, self.conn.send

        async def serve_request(scope: Scope, receive: Receive, send: Send) -> None:
            async def send_in_time(message: Message) -> None:
                self._deadline.cancel()
                if self in self.connections:
                    self._deadline = self.loop.call_later(ANSWER_SECONDS, transport.abort)
                await send(message)

            self._deadline.cancel()
            interim = self.loop.create_task(self._send_interim_responses())
            try:
                await application(scope, receive, send_in_time)
            finally:
                interim.cancel()

        def encode_with_reason(event: Any) -> Any:
            return encode(_move_reason(event) if isinstance(event, h11.Response) else event)

        self.app = serve_request
        self.conn.send = encode_with_reason  # type: ignore[method-assign]

    async def _send_interim_responses(self) -> None:
        """Tell a waiting client that its request is still running. Python skips only status 100."""
        sent = 0
        while sent < INTERIM_RESPONSES and self.conn.their_http_version == b"1.1":
            await asyncio.sleep(INTERIM_SECONDS)
            is_waiting = self.conn.our_state is h11.SEND_RESPONSE and not self.cycle.more_body
            if is_waiting and not self.transport.is_closing():
                event = h11.InformationalResponse(status_code=100, headers=[], reason=b"Continue")
                self.transport.write(self.conn.send(event) or b"")
                sent += 1

    def connection_lost(self, exc: Exception | None) -> None:
        """Release the connection's slot."""
        self._deadline.cancel()
        self.app_state[ENDED]()
        super().connection_lost(exc)


def _move_reason(response: h11.Response) -> h11.Response:
    """Put an error's message into the status line, where several clients look for it."""
    name = REASON_HEADER.encode()
    return h11.Response(
        status_code=response.status_code,
        headers=[header for header in response.headers if header[0] != name],
        reason=dict(response.headers).get(name, response.reason),
    )


class ApiServer(LimitedTlsServer):
    """A server that follows the web UI's certificate."""

    def __init__(self, application: Application) -> None:
        """Raises SlipwayError or OSError if there is no usable certificate."""
        config = uvicorn.Config(
            application,
            http=ApiProtocol,
            interface="asgi3",
            h11_max_incomplete_event_size=MAX_HEAD_BYTES,
            timeout_keep_alive=KEEP_ALIVE_SECONDS,
            **SERVER_OPTIONS,
        )
        config.load()
        limits = ConnectionLimits(CONNECTIONS, PER_SOURCE, HEAD_SECONDS, rate_limit_key)
        super().__init__(config, limits)
        self._seen = certificate.read_version()
        config.ssl = certificate.load_context()

    async def on_tick(self, counter: int) -> bool:
        """Use a changed certificate for new connections, and return whether to exit."""
        if counter % TICKS_PER_CHECK == 0:
            try:
                await self._reload_certificate()
            except (SlipwayError, ApiError, OSError) as error:
                log.warning("the API keeps its previous certificate: %s", error)
        return await super().on_tick(counter)

    async def _reload_certificate(self) -> None:
        version = certificate.read_version()
        if version == self._seen:
            return
        self._seen = version
        if version:
            self.config.ssl = certificate.load_context()
        else:
            # Cockpit does not recover from a certificate whose key is missing.
            await run_in_worker(cockpit.create_missing_certificate, must_finish=True)


def serve() -> None:
    """Serve until the process is terminated. Raises SlipwayError or OSError if it cannot start."""
    sockets = take_sockets(SERVICE_UNIT)
    logging.basicConfig(level=logging.WARNING, format="%(message)s")
    if certificate.find_key_pair() is None:
        cockpit.create_missing_certificate()
    # Workers inherit what is imported here.
    importlib.import_module("libvirt")
    load_operations()
    ApiServer(Application(load_routes(), authenticate)).run(sockets)
