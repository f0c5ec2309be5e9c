"""Connects a client's socket to an open console.

The console's output is sent as it is. The client's input is in frames: a type of one byte, the
payload's length in two bytes, and the payload. Numbers are big-endian.
"""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterator
from contextlib import suppress
from threading import Thread

from agent.guests.consoles.devices import Console

HEADER = struct.Struct("!BH")
# The payload of INPUT is for the guest, and that of RESIZE is a SIZE: rows and columns.
INPUT, RESIZE = 0, 1
SIZE = struct.Struct("!HH")


def run_session(client: socket.socket, console: Console) -> None:
    """Pass input and output until either side ends. Frames of an unknown type are ignored."""
    Thread(target=_send_output, args=(console, client), daemon=True).start()
    with suppress(OSError):
        for kind, payload in _read_frames(client):
            if kind == RESIZE and len(payload) == SIZE.size:
                console.resize(*SIZE.unpack(payload))
            while kind == INPUT and payload:
                payload = payload[console.write(payload) :]


def _send_output(console: Console, client: socket.socket) -> None:
    # A file that the session's end has closed raises ValueError.
    with suppress(OSError, ValueError):
        while data := console.read():
            client.sendall(data)
    with suppress(OSError):
        client.shutdown(socket.SHUT_RDWR)


def _read_frames(client: socket.socket) -> Iterator[tuple[int, bytes]]:
    with client.makefile("rb") as stream:
        while len(header := stream.read(HEADER.size)) == HEADER.size:
            kind, length = HEADER.unpack(header)
            yield kind, stream.read(length)
