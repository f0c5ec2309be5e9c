"""One JSON request and response over a local Unix socket.

systemd starts a process for each connection, with the socket as standard input and output.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from pathlib import Path
from typing import BinaryIO

from agent.cluster.enrolment_protocol import MAXIMUM_BYTES, EnrolmentMessage, EnrolmentResponse
from agent.core.errors import SlipwayError

MEMBER = Path("/run/slipway/member.socket")
SIGNER = Path("/run/slipway/signer.socket")
# Longer than it takes to wait for the membership lock and add a node.
SECONDS = 400.0


def send_request(path: Path, message: EnrolmentMessage) -> EnrolmentResponse:
    """Send a request and wait for the response. Raises SlipwayError."""
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(SECONDS)
            connection.connect(str(path))
            connection.sendall(message.model_dump_json().encode() + b"\n")
            with connection.makefile("rb") as stream:
                return _answer(stream.readline(4 * MAXIMUM_BYTES), path)
    except OSError as error:
        raise SlipwayError(f"it does not answer: {error}", where=str(path)) from error


async def send_request_async(path: Path, message: EnrolmentMessage) -> EnrolmentResponse:
    """The asynchronous form of `send_request`. Raises SlipwayError."""
    try:
        async with asyncio.timeout(SECONDS):
            reader, writer = await asyncio.open_unix_connection(path, limit=4 * MAXIMUM_BYTES)
            try:
                writer.write(message.model_dump_json().encode() + b"\n")
                return _answer(await reader.readline(), path)
            finally:
                writer.close()
    except (OSError, ValueError) as error:
        raise SlipwayError(f"it does not answer: {error}", where=str(path)) from error


def respond_once(
    source: BinaryIO, sink: BinaryIO, answer: Callable[[bytes], EnrolmentResponse]
) -> None:
    """Read one request from `source`, and write the response to `sink`."""
    line = source.readline(4 * MAXIMUM_BYTES)
    sink.write(answer(line).model_dump_json(exclude_none=True).encode() + b"\n")
    sink.flush()


def _answer(line: bytes, path: Path) -> EnrolmentResponse:
    if not line.endswith(b"\n"):
        raise SlipwayError("it ended without an answer", where=str(path))
    return EnrolmentResponse.model_validate_json(line)
