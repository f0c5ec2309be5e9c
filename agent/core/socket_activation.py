"""The listening sockets that systemd passes to a service; see sd_listen_fds(3)."""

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
