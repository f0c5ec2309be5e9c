"""uvicorn's server with limits for the number of connections and the time of a TLS handshake.

uvicorn accepts unlimited connections, and sees none before its handshake has ended.
"""

from __future__ import annotations

import asyncio
import logging
import socket
import time
from collections import Counter
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from functools import partial
from typing import Any

import uvicorn
from uvicorn.protocols.http.h11_impl import H11Protocol

# The delay after accept() has failed for lack of resources.
ACCEPT_SECONDS = 1.0
# The key in a protocol's `app_state` of the function that it must call when its connection is lost.
ENDED = "ended"
# The arguments of uvicorn.Config that all of Slipway's servers have.
SERVER_OPTIONS: dict[str, Any] = {
    "loop": "asyncio",
    "ws": "none",
    "lifespan": "off",
    "access_log": False,
    "server_header": False,
    "proxy_headers": False,
    "log_config": None,
    "timeout_graceful_shutdown": 5,
}

log = logging.getLogger(__name__)


class HttpProtocol(H11Protocol):
    """A connection that frees its TLS buffer of 256 KiB as soon as it ends."""

    def connection_lost(self, exc: Exception | None) -> None:
        """After an error such as a reset, uvicorn would leave that to the garbage collector."""
        super().connection_lost(None)


@dataclass(frozen=True)
class ConnectionLimits:
    """A source's excess connections are closed; others wait in the kernel's backlog.

    Attributes:
        identify_source: Returns the source to which an IP address belongs.
    """

    total: int
    per_source: int
    handshake_seconds: float
    identify_source: Callable[[str], str]


class LimitedTlsServer(uvicorn.Server):
    """Serves TLS on listening sockets. Each connection uses the current `config.ssl`."""

    def __init__(self, config: uvicorn.Config, limits: ConnectionLimits) -> None:
        super().__init__(config)
        self._limits = limits
        self._slots = asyncio.Semaphore(limits.total)
        self._sources: Counter[str] = Counter()
        self._tasks: set[asyncio.Task[None]] = set()
        self._last_used = time.monotonic()

    def measure_idle_seconds(self) -> float:
        """Return the time for which the server has had no connection."""
        return 0.0 if self._sources else time.monotonic() - self._last_used

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Listen on the sockets."""
        self.servers = []
        for each in sockets or ():
            each.setblocking(False)
            self._start(self._listen(each))
        self.started = True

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
            self._start(
                self._serve_connection(connection, self._limits.identify_source(address[0]))
            )

    async def _serve_connection(self, connection: socket.socket, name: str) -> None:
        """Complete the TLS handshake of one connection, and serve it."""
        ended = partial(self._end, name)
        self._sources[name] += 1
        if self._sources[name] > self._limits.per_source:
            connection.close()
            ended()
            return

        def protocol() -> asyncio.Protocol:
            create: Callable[..., asyncio.Protocol] = self.config.http_protocol_class
            return create(self.config, self.server_state, {ENDED: ended})

        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                protocol,
                connection,
                ssl=self.config.ssl,
                ssl_handshake_timeout=self._limits.handshake_seconds,
            )
        except OSError:
            ended()

    def _end(self, name: str) -> None:
        self._last_used = time.monotonic()
        self._sources[name] -= 1
        if not self._sources[name]:
            del self._sources[name]
        self._slots.release()
