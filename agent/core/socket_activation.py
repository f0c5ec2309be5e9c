"""The listening sockets that systemd passes to a service.

`systemd.daemon.listen_fds` returns none unless systemd has started the calling process itself. The
thin client, however, hands its command and its files to a worker of the node's service.
"""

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
