"""Read another clock with one NTP request (RFC 4330).

chrony discards the replies of unsynchronized servers, and the vote needs exactly those.
"""

from __future__ import annotations

import secrets
import socket
import struct
import time

from agent.cluster.clock.vote import MemberClockSample
from agent.core import ports

TIMEOUT_SECONDS = 2.0
# Flags, stratum, and the origin, receive and transmit timestamps in 2^-32 seconds since 1900.
PACKET = struct.Struct("!BB22xQQQ")
VERSION_4_CLIENT = 0x23
UNIX_EPOCH = 2_208_988_800
ERA = 2**32


def read_clock(address: str) -> MemberClockSample | None:
    """The clock of the NTP server at an IP address, or None if it does not answer."""
    nonce = secrets.randbits(64)
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as server:
            server.settimeout(TIMEOUT_SECONDS)
            server.connect((address, ports.NTP))
            sent = time.time()
            server.send(PACKET.pack(VERSION_4_CLIENT, 0, 0, 0, nonce))
            _, stratum, origin, *stamps = PACKET.unpack(server.recv(PACKET.size))
            here = (sent + time.time()) / 2
    except (OSError, struct.error):
        return None
    if origin != nonce:
        return None
    offset = sum(stamps) / 2 / ERA - UNIX_EPOCH - here
    # NTP's seconds wrap around in 2036.
    return MemberClockSample((offset + ERA / 2) % ERA - ERA / 2, stratum)
