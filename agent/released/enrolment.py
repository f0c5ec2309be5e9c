"""The enrolment endpoint of released versions opened its own sockets."""

from __future__ import annotations

import socket
from collections.abc import Sequence

from agent.core import ports

BACKLOG = 128
# Bind to an address that the node does not have yet: ip(7), ipv6(7); Python does not name them.
FREEBIND = {socket.AF_INET: (socket.IPPROTO_IP, 15), socket.AF_INET6: (socket.IPPROTO_IPV6, 78)}


def listen(addresses: Sequence[str], port: int = ports.ENROLMENT) -> list[socket.socket]:
    """Listen on the node's addresses, including those that are not configured yet."""
    sockets = []
    for address in addresses:
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        made = socket.socket(family, socket.SOCK_STREAM)
        made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        made.setsockopt(*FREEBIND[family], 1)
        made.bind((address, port))
        made.listen(BACKLOG)
        sockets.append(made)
    return sockets
