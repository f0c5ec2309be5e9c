"""What a service exchanges with systemd: its listening sockets, and its readiness."""

from __future__ import annotations

import os
import socket

from agent.core.errors import SlipwayError

FIRST_DESCRIPTOR = 3


def take_sockets(unit: str) -> list[socket.socket]:
    """Return the sockets of this process's unit. Raises SlipwayError if there are none."""
    count = int(os.environ.get("LISTEN_FDS", "0"))
    if not count:
        raise SlipwayError("systemd passed no listening socket", hint=f"systemctl start {unit}")
    return [socket.socket(fileno=FIRST_DESCRIPTOR + index) for index in range(count)]


def report_readiness() -> None:
    """Tell systemd that a service of the type `notify` has started; see sd_notify(3)."""
    if address := os.environ.pop("NOTIFY_SOCKET", ""):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.sendto(b"READY=1", address.replace("@", "\0", 1))
