"""Logs to systemd's journal on behalf of a unit; see systemd.journal-fields(7)."""

from __future__ import annotations

import logging
import socket
from contextlib import suppress

SOCKET = "/run/systemd/journal/socket"
MAX_MESSAGE_BYTES = 1 << 14


class _JournalHandler(logging.Handler):
    def __init__(self, unit: str) -> None:
        super().__init__()
        name = unit.removesuffix(".service")
        self._fields = f"OBJECT_SYSTEMD_UNIT={unit}\nSYSLOG_IDENTIFIER={name}\n"

    def emit(self, record: logging.LogRecord) -> None:
        priority = {logging.ERROR: 3, logging.WARNING: 4}.get(record.levelno, 6)
        text = record.getMessage().encode(errors="replace")[:MAX_MESSAGE_BYTES]
        head = f"{self._fields}PRIORITY={priority}\nMESSAGE\n".encode()
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as journal:
            journal.sendto(head + len(text).to_bytes(8, "little") + text + b"\n", SOCKET)


def log_as_unit(unit: str) -> None:
    """Send this process's log where `journalctl -u UNIT` finds it. Only root may do that."""
    logging.basicConfig(level=logging.INFO, handlers=[_JournalHandler(unit)], force=True)
