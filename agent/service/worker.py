"""Runs each request in a process of its own.

Operations block, take file locks and may hang on a dead storage server, so the service runs none
itself. It forks, because starting Python takes longer than most operations. That is safe because
the service has no threads.
"""

from __future__ import annotations

import asyncio
import gc
import os
import signal
import socket
import traceback
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from typing import NoReturn

from agent.dispatch.protocol import KEEPALIVE_SECONDS

# The work's argument sends bytes to the client.
Work = Callable[[Callable[[bytes], None]], None]
CHUNK_BYTES = 2**16


async def stream_from_worker(
    work: Work, is_disconnected: Callable[[], Awaitable[bool]], *, must_finish: bool
) -> AsyncIterator[bytes]:
    """Run `work` in a child process, and yield its lines, or an empty line while it is silent.

    If the client disconnects, the child is killed unless it `must_finish`. That has to be polled,
    because uvicorn silently discards what is sent on a closed connection.
    """
    ours, theirs = socket.socketpair()
    with theirs:
        pid = os.fork()
        if pid == 0:
            _run_child(work, theirs)
    reaped = _reap_when_ended(pid)
    reader, writer = await asyncio.open_unix_connection(sock=ours)
    at_line_start = True
    try:
        while not await is_disconnected():
            try:
                # A stream keeps its data if the timeout cancels the read; a bare socket does not.
                async with asyncio.timeout(KEEPALIVE_SECONDS):
                    chunk = await reader.read(CHUNK_BYTES)
            except TimeoutError:
                if not at_line_start:
                    continue
                chunk = b"\n"
            if not chunk:
                return
            at_line_start = chunk.endswith(b"\n")
            yield chunk
    finally:
        writer.close()
        if not must_finish and not reaped.is_set():
            for kill in (os.killpg, os.kill):
                with suppress(ProcessLookupError):
                    kill(pid, signal.SIGKILL)


def _reap_when_ended(pid: int) -> asyncio.Event:
    loop, descriptor, reaped = asyncio.get_running_loop(), os.pidfd_open(pid), asyncio.Event()

    def reap() -> None:
        loop.remove_reader(descriptor)
        os.close(descriptor)
        os.waitpid(pid, 0)
        reaped.set()

    loop.add_reader(descriptor, reap)
    return reaped


def _run_child(work: Work, output: socket.socket) -> NoReturn:
    def send(data: bytes) -> None:
        # A change continues if its client or the service has gone.
        with suppress(OSError):
            output.sendall(data)

    try:
        os.setsid()
        # The garbage collector would copy shared pages, and close reused file descriptors.
        gc.freeze()
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        # Inherited sockets would keep the connections of other clients open.
        os.closerange(3, output.fileno())
        os.closerange(output.fileno() + 1, os.sysconf("SC_OPEN_MAX"))
        work(send)
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(0)
