"""The engine's socket. Every client receives all events as JSON lines, from the first one.

A client that sends commands, one per line, also receives a reply to each, the published topics, and
every later change to them.
"""

from __future__ import annotations

import socket
import threading
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingUnixStreamServer
from typing import Any, Protocol

from installer.report.events import Event

SOCKET_PATH = Path("/run/slipway/installer.sock")
# How long clients may take to read the last events, and how often to poll for shutdown.
CLOSE_TIMEOUT_SECONDS = 2.0
POLL_SECONDS = 0.1
# The maximum length of a command. After a longer line the client's input is ignored.
MAX_COMMAND_BYTES = 1 << 18


class CommandHandler(Protocol):
    """Handles client commands. Each client calls it from a separate thread."""

    def answer(self, client: int, line: bytes) -> bytes:
        """Return the reply to one command, without a trailing newline."""

    def gone(self, client: int) -> None:
        """Handle the end of a client's input."""


@dataclass
class _Client:
    """What one client has received so far.

    Attributes:
        sent: The number of events sent.
        last_publication: The sequence number of the last publication sent.
        commanding: The client has sent a command, so it receives publications.
    """

    number: int
    sent: int = 0
    last_publication: int = 0
    commanding: bool = False
    replies: deque[bytes] = field(default_factory=deque)


class EventServer(ThreadingUnixStreamServer):
    """A listener that serves events on a Unix socket that only root can use.

    Each client has a thread that reads the shared event list at that client's pace. A slow or dead
    client therefore blocks no other and needs no buffer of its own.
    """

    daemon_threads = True

    def __init__(self, path: Path = SOCKET_PATH, answering: CommandHandler | None = None) -> None:
        """Listen at this path, replacing any existing socket. Raises OSError."""
        self._events: list[bytes] = []
        self._published: dict[str, tuple[int, bytes]] = {}
        self._publications = 0
        self._handler = answering
        self._condition = threading.Condition()
        self._ended = False
        self._clients = 0
        self._numbers = count(1)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        super().__init__(str(path), BaseRequestHandler, bind_and_activate=False)
        self.server_bind()
        path.chmod(0o600)
        self.server_activate()
        threading.Thread(target=self.serve_forever, args=(POLL_SECONDS,), daemon=True).start()

    def __call__(self, event: Event) -> None:
        with self._condition:
            self._events.append(event.model_dump_json().encode() + b"\n")
            self._condition.notify_all()

    def publish(self, topic: str, text: str) -> None:
        """Send `{"TOPIC": text}` to all clients that send commands. `text` must be JSON.

        A slow client receives only the latest text of each topic.
        """
        with self._condition:
            self._publications += 1
            line = f'{{"{topic}":{text}}}\n'.encode()
            self._published[topic] = (self._publications, line)
            self._condition.notify_all()

    def close(self, seconds: float = CLOSE_TIMEOUT_SECONDS) -> None:
        """Give clients up to `seconds` to read the remaining events, then stop listening."""
        with self._condition:
            self._ended = True
            self._condition.notify_all()
            self._condition.wait_for(lambda: self._clients == 0, seconds)
        self.shutdown()
        self.server_close()

    def process_request(self, request: Any, client_address: Any) -> None:
        # Count the client before its thread starts, so that close() cannot miss it.
        with self._condition:
            self._clients += 1
        super().process_request(request, client_address)

    def finish_request(self, request: Any, client_address: Any) -> None:
        """Send output to one client until the server closes or the client disconnects."""
        client = _Client(next(self._numbers))
        if self._handler:
            threading.Thread(
                target=self._read_commands, args=(request, client, self._handler), daemon=True
            ).start()
        try:
            with suppress(OSError):
                while lines := self._wait_for_output(client):
                    request.sendall(b"".join(lines))
        finally:
            with self._condition:
                self._clients -= 1
                self._condition.notify_all()

    def _read_commands(
        self, request: socket.socket, client: _Client, answering: CommandHandler
    ) -> None:
        with suppress(OSError), request.makefile("rb") as stream:
            while (line := stream.readline(MAX_COMMAND_BYTES)).endswith(b"\n"):
                with self._condition:
                    client.commanding = True
                    self._condition.notify_all()
                reply = answering.answer(client.number, line)
                with self._condition:
                    client.replies.append(reply + b"\n")
                    self._condition.notify_all()
        answering.gone(client.number)

    def _wait_for_output(self, client: _Client) -> list[bytes]:
        """Wait for the client's unsent lines. Return an empty list once the server is closed."""
        with self._condition:
            self._condition.wait_for(lambda: self._has_output(client) or self._ended)
            lines = self._events[client.sent :]
            client.sent = len(self._events)
            if client.commanding:
                last_sent = client.last_publication
                newer = [x for x in self._published.values() if x[0] > last_sent]
                lines += [line for _, line in sorted(newer)]
                client.last_publication = self._publications
            lines += client.replies
            client.replies.clear()
            return lines

    def _has_output(self, client: _Client) -> bool:
        newer = client.commanding and self._publications > client.last_publication
        return len(self._events) > client.sent or bool(client.replies) or newer
