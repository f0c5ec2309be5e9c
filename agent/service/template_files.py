"""Sends a file of the template store, which also holds the release of an upgrade, to a member."""

from __future__ import annotations

import os
import re
import socket
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path

from agent.guests.templates.store import STORE_DIR
from agent.service.identity import LocalPeer, MemberPeer, is_member
from agent.service.streams import format_head


def serve_template_file(
    path: str, byte_range: str, peer: LocalPeer | MemberPeer | None, client: socket.socket
) -> None:
    """Send the HTTP response. A range that has only a start resumes a download."""
    with suppress(ConnectionError):
        if not is_member(peer):
            client.sendall(format_head(HTTPStatus.FORBIDDEN))
        elif file := _find_file(path):
            start = re.fullmatch("bytes=([0-9]{1,19})-", byte_range)
            _send_file(file, int(start[1]) if start else 0, client)
        else:
            client.sendall(format_head(HTTPStatus.NOT_FOUND))


def _find_file(path: str) -> Path | None:
    with suppress(OSError, ValueError):
        file = (STORE_DIR / path).resolve()
        if file.is_relative_to(STORE_DIR.resolve()) and file.is_file():
            return file
    return None


def _send_file(file: Path, start: int, client: socket.socket) -> None:
    with file.open("rb") as stream:
        size = os.fstat(stream.fileno()).st_size
        if not start:
            client.sendall(format_head(HTTPStatus.OK, size))
        elif start < size:
            sent = f"Content-Range: bytes {start}-{size - 1}/{size}"
            client.sendall(format_head(HTTPStatus.PARTIAL_CONTENT, size - start, sent))
        else:
            client.sendall(format_head(HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE))
            return
        client.sendfile(stream, start)
