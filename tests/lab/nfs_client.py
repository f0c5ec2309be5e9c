"""Read a small file from an NFSv4 server (RFC 7530), on a host whose kernel may lack a client."""

from __future__ import annotations

import socket
import struct

NFS_PROGRAM, COMPOUND, AUTH_SYS = 100003, 1, 1
LOOKUP, PUTROOTFH, READ = 15, 24, 25
# A server that has just started lets earlier clients reclaim their locks first.
GRACE = 10013
LAST_FRAGMENT = 1 << 31


def _pack(*numbers):
    return struct.pack(f">{len(numbers)}I", *numbers)


def _pack_bytes(data):
    return _pack(len(data)) + data + bytes(-len(data) % 4)


def read_file(port, path):
    """Return up to 4 KiB of a file on a loopback port's server; None during the grace period."""
    lookups = [_pack(LOOKUP) + _pack_bytes(name.encode()) for name in path.strip("/").split("/")]
    # The anonymous state ID and the offset are all zeros.
    operations = [_pack(PUTROOTFH), *lookups, _pack(READ) + bytes(16 + 8) + _pack(4096)]
    credentials = _pack(AUTH_SYS) + _pack_bytes(bytes(20))
    call = _pack(1, 0, 2, NFS_PROGRAM, 4, COMPOUND) + credentials + _pack(0, 0)
    call += _pack(0, 0, len(operations)) + b"".join(operations)
    with socket.create_connection(("127.0.0.1", port), 120) as link, link.makefile("rb") as stream:
        link.sendall(_pack(LAST_FRAGMENT | len(call)) + call)
        reply = stream.read(int.from_bytes(stream.read(4)) & ~LAST_FRAGMENT)
    # The reply's header has six numbers. The status, an empty tag and the count of results follow.
    status = int.from_bytes(reply[24:28])
    if status == GRACE:
        return None
    assert status == 0, f"NFS error {status}"
    length_at = 36 + 8 * len(operations) + 4
    return reply[length_at + 4 :][: int.from_bytes(reply[length_at : length_at + 4])]
