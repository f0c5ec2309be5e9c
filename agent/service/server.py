"""The node's service on uvicorn: its sockets, the identity of each connection, and limits.

systemd passes the Unix socket. The service itself listens for other members, but only while the
node is one, and on the loopback port at which the previous release requests reports.
"""

from __future__ import annotations

import asyncio
import logging
import socket
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import uvicorn

from agent.cluster.previous_release import channels
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import ports
from agent.core.operation import load_operations
from agent.core.tls_server import SERVER_OPTIONS, HttpProtocol
from agent.monitoring.overview.reports import read_report
from agent.runtime.dispatch.tls import make_tls_context, parse_peer_name
from agent.service.application import PEER, TAKE_OVER, make_application
from agent.service.identity import LocalPeer, MemberPeer, read_local_peer
from agent.service.relay import Duplex, detect_dead_peer

# Each connection may occupy a worker process. The loopback port counts as one client.
CONNECTIONS_PER_CLIENT = 64
HEAD_SECONDS = 10.0
# uvicorn ticks ten times a second.
TICKS_PER_CHECK = 10

log = logging.getLogger(__name__)


class IdentifyingProtocol(HttpProtocol):
    """A connection that passes its peer to the application; uvicorn itself does not."""

    _counts: Counter[object] = Counter()
    _client: object
    # After a take-over, it receives what the client sends.
    _reader: asyncio.StreamReader | None = None

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """Identify the peer, and close the connection if it has too many or sends no request."""
        super().connection_made(transport)
        peer = _identify_peer(transport)
        self.app_state = {PEER: peer, TAKE_OVER: self._take_over}
        self._lost = asyncio.Event()
        self._client = peer.uid if isinstance(peer, LocalPeer) else peer
        self._counts[self._client] += 1
        if self._counts[self._client] > CONNECTIONS_PER_CLIENT:
            transport.abort()
        self._head_timer = self.loop.call_later(HEAD_SECONDS, self._abort_if_idle)

    def connection_lost(self, exc: Exception | None) -> None:
        """Release the client's slot."""
        self._head_timer.cancel()
        self._counts[self._client] -= 1
        super().connection_lost(exc)
        if self._reader:
            self._reader.feed_eof()
        self._lost.set()

    def data_received(self, data: bytes) -> None:
        """Parse HTTP, unless the connection was taken over."""
        if self._reader:
            self._reader.feed_data(data)
        else:
            super().data_received(data)

    def shutdown(self) -> None:
        """End a console at once, because it would never finish."""
        if self._reader:
            self.transport.abort()
        else:
            super().shutdown()

    @asynccontextmanager
    async def _take_over(self) -> AsyncIterator[Duplex]:
        """Yield the bare connection after a complete request, and close it afterwards."""
        self._reader = asyncio.StreamReader()
        self._reader.set_transport(self.transport)
        self.flow.resume_reading()
        if self._lost.is_set():
            self._reader.feed_eof()
        elif isinstance(self._client, MemberPeer) or self._client == 0:
            if isinstance(self._client, MemberPeer):
                detect_dead_peer(self.transport.get_extra_info("socket"))
            # Members and root act for users, who have limits of their own. Their consoles and
            # reports must not block other calls.
            self._counts[self._client] -= 1
            self._client = TAKE_OVER
            self._counts[self._client] += 1
        try:
            yield Duplex(self._reader, self.transport, self.flow.drain)
        finally:
            self.transport.close()
        # uvicorn would answer the request itself if the connection were still open.
        await self._lost.wait()

    def _abort_if_idle(self) -> None:
        # uvicorn's annotation omits that this is None until a request has arrived.
        cycle: object = self.cycle
        if cycle is None:
            self.transport.abort()


def _identify_peer(transport: asyncio.Transport) -> LocalPeer | MemberPeer | None:
    if transport.get_extra_info("ssl_object"):
        return MemberPeer(parse_peer_name(transport.get_extra_info("peercert")))
    connection = transport.get_extra_info("socket")
    return read_local_peer(connection) if connection.family == socket.AF_UNIX else None


class NodeServer(uvicorn.Server):
    """uvicorn's server, with a TLS listener that follows the node's membership and certificates."""

    def __init__(self, application: Any, folder: ClusterStateDir = ClusterStateDir()) -> None:
        config = uvicorn.Config(
            application,
            http=IdentifyingProtocol,
            **SERVER_OPTIONS,
        )
        super().__init__(config)
        self._folder = folder
        self._members: asyncio.Server | None = None
        self._tunnel: asyncio.Server | None = None
        self._loaded: list[int] = []

    async def on_tick(self, counter: int) -> bool:
        """Reopen the TLS listener if a certificate or the revocation list has changed."""
        if counter % TICKS_PER_CHECK == 0:
            folder = self._folder
            files = (
                folder.member,
                folder.certificate,
                folder.key,
                folder.authority,
                folder.revoked,
            )
            try:
                versions = [path.stat().st_mtime_ns if path.exists() else 0 for path in files]
                if versions != self._loaded:
                    await self._listen_for_members()
                    self._loaded = versions
                await self._listen_for_previous_release(channels.is_served())
            except OSError as error:
                log.warning("other members cannot connect: %s", error)
        return await super().on_tick(counter)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Stop accepting connections."""
        self._stop_listening()
        await self._listen_for_previous_release(False)
        await super().shutdown(sockets)

    async def _listen_for_previous_release(self, is_wanted: bool) -> None:
        if is_wanted and not self._tunnel:
            self._tunnel = await asyncio.get_running_loop().create_server(
                lambda: IdentifyingProtocol(self.config, self.server_state, {}),
                sock=socket.create_server(("127.0.0.1", ports.OVERVIEW)),
            )
        elif self._tunnel and not is_wanted:
            self._tunnel.close()
            self._tunnel = None

    def _stop_listening(self) -> None:
        if self._members:
            self._members.close()
            self._members = None

    async def _listen_for_members(self) -> None:
        self._stop_listening()
        if not self._folder.member.exists():
            return
        context, both = make_tls_context(self._folder, server=True), socket.has_dualstack_ipv6()
        family = socket.AF_INET6 if both else socket.AF_INET
        self._members = await asyncio.get_running_loop().create_server(
            lambda: IdentifyingProtocol(self.config, self.server_state, {}),
            sock=socket.create_server(("", ports.OPERATIONS), family=family, dualstack_ipv6=both),
            ssl=context,
            ssl_handshake_timeout=HEAD_SECONDS,
        )


def serve_operations(sockets: list[socket.socket]) -> None:
    """Serve until the process is terminated."""
    logging.basicConfig(level=logging.WARNING, format="%(message)s")
    NodeServer(make_application(load_operations(), read_report)).run(sockets)
