"""Runs blocking work in a forked process, and limits the number of such processes."""

from __future__ import annotations

import asyncio
import io
import pickle
import socket
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from http import HTTPStatus
from typing import BinaryIO, TypeVar

from agent.api.errors import ApiError, translate_error
from agent.core.caller import current_caller
from agent.service.worker import send_unless_gone, start_worker

T = TypeVar("T")
# One user, or all clients that have not logged in, can occupy only a part of the workers.
MAX_WORKERS, WORKERS_PER_USER = 48, 16
QUEUE_SECONDS, POLL_SECONDS = 30.0, 0.01
LENGTH_BYTES = 8

_running: Counter[str] = Counter()


async def run_in_worker(function: Callable[[], T], *, must_finish: bool = False) -> T:
    """Return the result of a function that runs in a child process, as the current caller.

    Its exceptions are raised as ApiError. If the request is cancelled, the child is killed unless
    it `must_finish`.
    """
    return await stream_to_worker(lambda _stream: function(), None, must_finish=must_finish)


async def stream_to_worker(
    function: Callable[[BinaryIO], T], body: AsyncIterator[bytes] | None, *, must_finish: bool
) -> T:
    """Like `run_in_worker`, for a function that reads a body while it arrives."""
    outcome: T | ApiError = pickle.loads(await _exchange(function, body, must_finish))
    if isinstance(outcome, ApiError):
        raise outcome
    return outcome


def pickle_outcome(function: Callable[[BinaryIO], object], stream: BinaryIO) -> bytes:
    """Run a worker's function, and return its result or its error for the server."""
    try:
        return pickle.dumps(function(stream))
    except Exception as error:
        return pickle.dumps(translate_error(error))


async def _exchange(
    function: Callable[[BinaryIO], object], body: AsyncIterator[bytes] | None, must_finish: bool
) -> bytes:
    def work(channel: socket.socket) -> None:
        outcome = pickle_outcome(function, channel.makefile("rb") if body else io.BytesIO())
        send_unless_gone(channel, len(outcome).to_bytes(LENGTH_BYTES) + outcome)
        # Exiting with unread data would reset the connection, and discard the outcome.
        with suppress(OSError):
            while channel.recv(io.DEFAULT_BUFFER_SIZE):
                continue

    user = current_caller().name
    await _wait_for_slot(user)
    _running[user] += 1
    ended = None
    try:
        async with start_worker(work, must_finish=must_finish) as worker:
            ended = worker.ended
            feeding = asyncio.create_task(_feed(body, worker.writer))
            try:
                length = int.from_bytes(await worker.reader.readexactly(LENGTH_BYTES))
                return await worker.reader.readexactly(length)
            except (asyncio.IncompleteReadError, ConnectionError):
                message = "outcome unknown: the process that served the request was killed"
                raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message) from None
            finally:
                feeding.cancel()
    finally:
        # A worker that outlives its request keeps its slot.
        if ended:
            ended.add_done_callback(lambda _ended: _running.subtract([user]))
        else:
            _running.subtract([user])


async def _wait_for_slot(user: str) -> None:
    deadline = time.monotonic() + QUEUE_SECONDS
    while _running[user] >= WORKERS_PER_USER or _running.total() >= MAX_WORKERS:
        if time.monotonic() > deadline:
            raise ApiError(HTTPStatus.SERVICE_UNAVAILABLE, "too many requests are in progress")
        await asyncio.sleep(POLL_SECONDS)


async def _feed(body: AsyncIterator[bytes] | None, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        if body:
            async for chunk in body:
                writer.write(chunk)
                await writer.drain()
        writer.write_eof()
