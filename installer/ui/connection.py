"""A front end's non-blocking connection to the engine."""

from __future__ import annotations

import os
import socket
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

from installer.report.server import SOCKET_PATH

CHUNK_BYTES = 1 << 16


class EngineConnection:
    """Sends and receives lines on the engine's socket."""

    def __init__(self, path: Path = SOCKET_PATH) -> None:
        """Connect to the socket. Raises OSError if the engine is not listening."""
        self._socket = socket.socket(socket.AF_UNIX)
        try:
            self._socket.connect(str(path))
        except OSError:
            self._socket.close()
            raise
        self._socket.setblocking(False)
        self._received = b""
        self._unsent = b""
        self.ended = False

    def fileno(self) -> int:
        return self._socket.fileno()

    def send(self, line: bytes) -> None:
        """Send as much as the socket accepts now. The next call sends the remainder."""
        self._unsent += line
        with suppress(BlockingIOError, BrokenPipeError, ConnectionResetError):
            while self._unsent:
                self._unsent = self._unsent[self._socket.send(self._unsent) :]

    def receive(self) -> Iterator[bytes]:
        """Yield the complete lines received. Set `ended` when the connection has closed."""
        self.send(b"")
        try:
            while data := self._socket.recv(CHUNK_BYTES):
                self._received += data
            self.ended = True
        except BlockingIOError:
            pass
        except OSError:
            self.ended = True
        *lines, self._received = self._received.split(b"\n")
        yield from lines

    def keep(self) -> None:
        """Keep the connection open across exec, for example into a shell.

        The engine does not write to the console while the connection is open.
        """
        os.set_inheritable(self._socket.fileno(), True)

    def close(self) -> None:
        self._socket.close()


ConnectionFactory = Callable[[], EngineConnection]
