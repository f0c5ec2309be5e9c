"""Runs each request in a process of its own.

Operations block, take file locks and may hang on a dead storage server, so the service runs none
itself. It forks, because starting Python takes longer than most operations. That is safe because
the service has no threads.
"""

from __future__ import annotations

import asyncio
import os
import signal
import socket
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial

from agent.core.forking import die_when_readable, start_child
from agent.runtime.dispatch.protocol import KEEPALIVE_SECONDS

# The work's argument sends bytes to the client.
Work = Callable[[Callable[[bytes], None]], None]
CHUNK_BYTES = 2**16


@dataclass(frozen=True)
class Worker:
    """The service's end of the socket to a child process, and the end of that process."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    ended: asyncio.Future[None]


async def stream_from_worker(
    work: Work, is_disconnected: Callable[[], Awaitable[bool]], *, must_finish: bool
) -> AsyncIterator[bytes]:
    """Run `work` in a child process, and yield its lines, or an empty line while it is silent.

    If the client disconnects, the child is killed unless it `must_finish`. That has to be polled,
    because uvicorn silently discards what is sent on a closed connection.
    """

    def run_work(channel: socket.socket) -> None:
        work(partial(send_unless_gone, channel))

    async with start_worker(run_work, must_finish=must_finish) as worker:
        at_line_start = True
        while not await is_disconnected():
            try:
                # A stream keeps its data if the timeout cancels the read; a bare socket does not.
                async with asyncio.timeout(KEEPALIVE_SECONDS):
                    chunk = await worker.reader.read(CHUNK_BYTES)
            except TimeoutError:
                if not at_line_start:
                    continue
                chunk = b"\n"
            if not chunk:
                return
            at_line_start = chunk.endswith(b"\n")
            yield chunk


@asynccontextmanager
async def start_worker(
    work: Callable[[socket.socket], None], *, must_finish: bool
) -> AsyncIterator[Worker]:
    """Run `work` in a child process, which is killed after the block unless it `must_finish`."""
    ours, theirs = socket.socketpair()
    reading, writing = os.pipe()
    watched, held = open(reading, "rb", buffering=0), open(writing, "wb", buffering=0)

    def run_work() -> None:
        if not must_finish:
            # A service that is killed cannot end its workers, and systemd spares them.
            die_when_readable(reading, whole_group=True)
        work(theirs)

    with theirs, watched:
        pid = start_child(run_work, keep=[theirs.fileno(), reading])
    reaped = _reap_when_ended(pid)
    try:
        reader, writer = await asyncio.open_unix_connection(sock=ours)
        try:
            yield Worker(reader, writer, reaped)
        finally:
            writer.transport.abort()
    finally:
        if not must_finish and not reaped.done():
            for kill in (os.killpg, os.kill):
                with suppress(ProcessLookupError):
                    kill(pid, signal.SIGKILL)
        held.close()


def send_unless_gone(channel: socket.socket, data: bytes) -> None:
    """Send data from a worker. A change continues if its client or the service has gone."""
    with suppress(OSError):
        channel.sendall(data)


def _reap_when_ended(pid: int) -> asyncio.Future[None]:
    loop, descriptor = asyncio.get_running_loop(), os.pidfd_open(pid)
    reaped: asyncio.Future[None] = loop.create_future()

    def reap() -> None:
        loop.remove_reader(descriptor)
        os.close(descriptor)
        os.waitpid(pid, 0)
        reaped.set_result(None)

    loop.add_reader(descriptor, reap)
    return reaped
