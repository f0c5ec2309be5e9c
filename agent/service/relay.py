"""Passes bytes in both directions between two connections, without buffering more than a chunk."""

from __future__ import annotations

import asyncio
import select
import socket
import ssl
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass

# This exceeds a TLS record, so no decrypted data stays where select() cannot see it.
CHUNK_BYTES = 2**16
PROBE_SECONDS, PROBES = 5, 3
_NOT_READY = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


@dataclass(frozen=True)
class Duplex:
    """A connection in the event loop. `drain` waits until the transport accepts more data."""

    reader: asyncio.StreamReader
    transport: asyncio.WriteTransport
    drain: Callable[[], Awaitable[None]]


def detect_dead_peer(connection: socket.socket) -> None:
    """Make a TCP connection fail if its peer is silent for 20 seconds, even while it is idle."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option, value in (
        (socket.TCP_KEEPIDLE, PROBE_SECONDS),
        (socket.TCP_KEEPINTVL, PROBE_SECONDS),
        (socket.TCP_USER_TIMEOUT, PROBE_SECONDS * (PROBES + 1) * 1000),
        # Keystrokes must not wait for acknowledgements.
        (socket.TCP_NODELAY, 1),
    ):
        connection.setsockopt(socket.IPPROTO_TCP, option, value)


async def relay_streams(first: Duplex, second: Duplex) -> None:
    """Relay until either connection ends."""

    async def copy(source: Duplex, target: Duplex) -> None:
        with suppress(OSError):
            while data := await source.reader.read(CHUNK_BYTES):
                if target.transport.is_closing():
                    return
                target.transport.write(data)
                await target.drain()

    tasks = [asyncio.create_task(copy(*pair)) for pair in ((first, second), (second, first))]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()


def relay_sockets(first: socket.socket, second: socket.socket) -> None:
    """Relay until either socket ends. Threads cannot do this, because they cannot share TLS."""
    other, unsent = {first: second, second: first}, {first: b"", second: b""}
    for each in other:
        each.setblocking(False)
    with suppress(OSError):
        while True:
            sources = [each for each in other if not unsent[other[each]]]
            readable, writable, _ = select.select(sources, [x for x in other if unsent[x]], [])
            for each in writable:
                with suppress(*_NOT_READY):
                    unsent[each] = unsent[each][each.send(unsent[each]) :]
            for each in readable:
                with suppress(*_NOT_READY):
                    if not (data := each.recv(CHUNK_BYTES)):
                        return
                    unsent[other[each]] = data
