"""A client for QEMU's monitor protocol (QMP) on a Unix socket.

Debian packages no QMP library for Python.
"""

from __future__ import annotations

import json
import socket
import time
from collections import deque
from pathlib import Path
from typing import Any

from image.tryout.errors import EmulationError, EmulationTimeoutError

QmpMessage = dict[str, Any]
# QEMU responds immediately, except to commands that write a VM's memory to disk.
COMMAND_TIMEOUT = 120.0


class QmpClient:
    """A connection to a QEMU monitor. Events are queued until `wait_event` reads them."""

    def __init__(self, path: Path) -> None:
        """Connect and negotiate capabilities. Raises OSError if QEMU is not listening yet."""
        self._where = str(path)
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._received = b""
        self._events: deque[QmpMessage] = deque()
        try:
            self._socket.connect(self._where)
            self._receive(COMMAND_TIMEOUT, "QEMU's greeting")
            self.execute("qmp_capabilities")
        except BaseException:
            self._socket.close()
            raise

    def execute(self, command: str, **arguments: object) -> Any:
        """Run a command and return its result. Write "_" for "-" in argument names.

        Raises:
            EmulationError: QEMU reports an error, or does not respond in time.
        """
        named = {name.replace("_", "-"): value for name, value in arguments.items()}
        self._socket.sendall(json.dumps({"execute": command, "arguments": named}).encode() + b"\n")
        while True:
            message = self._receive(COMMAND_TIMEOUT, f"the answer to {command}")
            if "return" in message:
                return message["return"]
            if "error" in message:
                raise EmulationError(f"{command}: {message['error']['desc']}", where=self._where)
            self._events.append(message)

    def monitor(self, line: str) -> None:
        """Run a human monitor command that is silent on success; output raises EmulationError."""
        if output := str(self.execute("human-monitor-command", command_line=line)).strip():
            raise EmulationError(f"{line}: {output}", where=self._where)

    def wait_event(self, name: str, limit: float, **data: object) -> QmpMessage:
        """Return the data of the next event with this name and these values.

        Earlier events are dropped. Raises EmulationTimeoutError after `limit` seconds.
        """
        end = time.monotonic() + limit
        while True:
            message = (
                self._events.popleft()
                if self._events
                else self._receive(end - time.monotonic(), f"the event {name}", limit)
            )
            event_data: QmpMessage = message.get("data", {})
            if message.get("event") == name and data.items() <= event_data.items():
                return event_data

    def close(self) -> None:
        self._socket.close()

    def _receive(self, remaining: float, what: str, limit: float | None = None) -> QmpMessage:
        """Return the next message, which is a response or an event."""
        end = time.monotonic() + remaining
        while b"\n" not in self._received:
            self._socket.settimeout(max(end - time.monotonic(), 0.001))
            try:
                data = self._socket.recv(65536)
            except TimeoutError as error:
                raise EmulationTimeoutError(what, limit or remaining, where=self._where) from error
            except ConnectionResetError:
                data = b""
            if not data:
                raise EmulationError(f"QEMU ended while waiting for {what}", where=self._where)
            self._received += data
        line, _, self._received = self._received.partition(b"\n")
        message: QmpMessage = json.loads(line)
        return message
