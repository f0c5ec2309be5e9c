"""The endpoint's server on uvicorn: TLS, connections and their limits.

uvicorn does not pass the client certificate to the application, and has no timeout for request
headers. This module adds both.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
from pathlib import Path
from typing import Any

import uvicorn

from agent.cluster.enrolment.application import PEER
from agent.cluster.enrolment_protocol import MAXIMUM_BYTES
from agent.cluster.trust.tls import load_cluster_context
from agent.core.rate_limit import rate_limit_key
from agent.core.tls_server import (
    ENDED,
    SERVER_OPTIONS,
    ConnectionLimits,
    HttpProtocol,
    LimitedTlsServer,
)

HANDSHAKE_SECONDS = 10.0
HEAD_SECONDS = 10.0
# Connection limits per source and in total, for at most 32 nodes joining at once. A handshake uses
# up to 300 KiB.
PER_SOURCE, CONNECTIONS = 8, 128
# The server exits after this long without a connection, and systemd starts it for the next one.
IDLE_SECONDS = 180.0


class ConnectionProtocol(HttpProtocol):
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
        self.app_state[ENDED]()
        super().connection_lost(exc)

    def _abort_if_idle(self) -> None:
        if not self._head_is_here:
            self.transport.abort()


class EnrolmentServer(LimitedTlsServer):
    """A server that exits when it is idle."""

    def __init__(self, config: uvicorn.Config) -> None:
        limits = ConnectionLimits(CONNECTIONS, PER_SOURCE, HANDSHAKE_SECONDS, rate_limit_key)
        super().__init__(config, limits)
        self.idle_seconds = IDLE_SECONDS

    async def on_tick(self, counter: int) -> bool:
        """Return whether the server should exit."""
        return await super().on_tick(counter) or self.measure_idle_seconds() > self.idle_seconds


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
        h11_max_incomplete_event_size=MAXIMUM_BYTES,
        timeout_keep_alive=5,
        **SERVER_OPTIONS,
    )
    config.load()
    config.ssl = context
    return EnrolmentServer(config)
