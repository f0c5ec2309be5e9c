"""The endpoint's server on uvicorn: TLS, connections and their limits.

uvicorn does not pass the client certificate to the application, has no timeout for request headers,
and accepts unlimited connections. This module adds all three.
"""

from __future__ import annotations

import asyncio
import logging
import socket
import ssl
import time
from collections import Counter
from collections.abc import Coroutine
from functools import partial
from pathlib import Path
from typing import Any

import uvicorn
from uvicorn.protocols.http.h11_impl import H11Protocol

from agent.cluster.enrolment.application import PEER
from agent.cluster.enrolment.rate_limit import rate_limit_key
from agent.cluster.enrolment_protocol import MAXIMUM_BYTES
from agent.cluster.trust.tls import load_cluster_context

HANDSHAKE_SECONDS = 10.0
HEAD_SECONDS = 10.0
# Connection limits per source and in total, for at most 32 nodes joining at once. A handshake uses
# up to 300 KiB. A source's excess connections are closed; others wait in the kernel's backlog.
PER_SOURCE, CONNECTIONS = 8, 128
# The delay after accept() has failed for lack of resources.
ACCEPT_SECONDS = 1.0
# The server exits after this long without a connection, and systemd starts it for the next one.
IDLE_SECONDS = 180.0

log = logging.getLogger(__name__)


class ConnectionProtocol(H11Protocol):
    """One connection."""

    _head_timer: asyncio.TimerHandle | None = None
    _head_is_here = False

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """Pass the client certificate to the application, and start the header timeout."""
        super().connection_made(transport)
        tls = transport.get_extra_info("ssl_object")
        peer = tls.getpeercert(binary_form=True) if tls else None
        inner = self.app

        async def with_peer(scope: Any, receive: Any, send: Any) -> None:
            self._head_is_here = True
            await inner({**scope, PEER: peer}, receive, send)

        self.app = with_peer
        self._head_timer = self.loop.call_later(HEAD_SECONDS, self._abort_if_idle)

    def connection_lost(self, exc: Exception | None) -> None:
        """Release the connection's slot."""
        if self._head_timer:
            self._head_timer.cancel()
        self.app_state["ended"]()
        super().connection_lost(exc)

    def _abort_if_idle(self) -> None:
        if not self._head_is_here:
            self.transport.abort()


class EnrolmentServer(uvicorn.Server):
    """uvicorn's server with limits for connections, and for the time of the TLS handshake."""

    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__(config)
        self._slots = asyncio.Semaphore(CONNECTIONS)
        self._sources: Counter[str] = Counter()
        self._tasks: set[asyncio.Task[None]] = set()
        self._last_used = time.monotonic()
        self.idle_seconds = IDLE_SECONDS

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Listen on the sockets."""
        self.servers = []
        for each in sockets or ():
            each.setblocking(False)
            self._start(self._listen(each))
        self.started = True

    async def on_tick(self, counter: int) -> bool:
        """Return whether the server should exit."""
        is_idle = not self._sources and time.monotonic() - self._last_used > self.idle_seconds
        return await super().on_tick(counter) or is_idle

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Stop accepting connections, and cancel pending handshakes."""
        for task in tuple(self._tasks):
            task.cancel()
        await super().shutdown(sockets)

    def _start(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _listen(self, listener: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        while True:
            await self._slots.acquire()
            try:
                connection, address = await loop.sock_accept(listener)
            except OSError as error:
                self._slots.release()
                log.warning("a connection was not accepted: %s", error)
                await asyncio.sleep(ACCEPT_SECONDS)
                continue
            self._start(self._serve_connection(connection, rate_limit_key(address[0])))

    async def _serve_connection(self, connection: socket.socket, name: str) -> None:
        """Complete the TLS handshake of one connection, and serve it."""
        ended = partial(self._end, name)
        self._sources[name] += 1
        if self._sources[name] > PER_SOURCE:
            connection.close()
            ended()
            return

        def protocol() -> asyncio.Protocol:
            state = {"ended": ended}
            return ConnectionProtocol(
                config=self.config, server_state=self.server_state, app_state=state
            )

        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                protocol,
                connection,
                ssl=self.config.ssl,
                ssl_handshake_timeout=HANDSHAKE_SECONDS,
            )
        except OSError:
            ended()

    def _end(self, name: str) -> None:
        self._last_used = time.monotonic()
        self._sources[name] -= 1
        if not self._sources[name]:
            del self._sources[name]
        self._slots.release()


def tls_context(certificate: Path, key: Path, authority: Path, revoked: Path) -> ssl.SSLContext:
    """Create a TLS 1.3 server context.

    A client certificate is optional, but one that is revoked or from another CA is rejected.
    """
    context = load_cluster_context(certificate, key, authority, revoked, server=True)
    context.verify_mode = ssl.CERT_OPTIONAL
    return context


def serve(application: Any, context: ssl.SSLContext, sockets: list[socket.socket]) -> None:
    """Serve until the process is terminated, or has been idle for IDLE_SECONDS."""
    make_server(application, context).run(sockets)


def make_server(application: Any, context: ssl.SSLContext) -> EnrolmentServer:
    """Create the server without starting it."""
    config = uvicorn.Config(
        application,
        http=ConnectionProtocol,
        loop="asyncio",
        ws="none",
        lifespan="off",
        access_log=False,
        server_header=False,
        log_config=None,
        h11_max_incomplete_event_size=MAXIMUM_BYTES,
        timeout_keep_alive=5,
        timeout_graceful_shutdown=5,
    )
    config.load()
    config.ssl = context
    return EnrolmentServer(config)
