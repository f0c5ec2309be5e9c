"""Configures DRBD's connections through the kernel's generic netlink interface.

drbdsetup takes the shared secret only as an argument, which every account could read. The numbers
are those of the kernel's include/linux/drbd_genl.h.
"""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Mapping
from ipaddress import ip_address

from agent.core.errors import SlipwayError

Endpoint = tuple[str, int]
NetOptions = Mapping[str, str | int]

NETLINK_GENERIC, REQUEST, ERROR_MESSAGE, NESTED = 16, 1, 2, 0x8000
CONTROLLER, GET_FAMILY, FAMILY_ID, FAMILY_NAME = 16, 3, 1, 2
CONNECT, CHANGE_NET_OPTIONS = 10, 29
# A change of state succeeds with a small positive result, and any other request with 101.
SUCCESS = range(1, 102)
CONTEXT, RESOURCE_NAME, OWN_ADDRESS, PEER_ADDRESS, NET_CONF = 2, 2, 3, 4, 5
NET_OPTIONS = {
    "shared-secret": 1,
    "cram-hmac-alg": 2,
    "verify-alg": 4,
    "protocol": 6,
    "connect-int": 7,
    "timeout": 8,
    "ping-int": 9,
    "ping-timeout": 10,
    "ko-count": 13,
    "max-buffers": 14,
    "allow-two-primaries": 24,
    "discard-my-data": 25,
}
# Netlink's length, type, flags, sequence number and port; then the command and its version.
HEADER = struct.Struct("=IHHIIBB2x")
# A device's minor number, and flags or, in a reply, the result.
DRBD_HEADER = struct.Struct("=ii")


def connect(resource: str, own: Endpoint, peer: Endpoint, options: NetOptions) -> None:
    """Do what `drbdsetup connect` does. Raises SlipwayError or OSError."""
    context = _pack(RESOURCE_NAME, resource) + _pack_endpoints(own, peer)
    _configure(CONNECT, context, options)


def change_options(own: Endpoint, peer: Endpoint, options: NetOptions) -> None:
    """Do what `drbdsetup net-options` does. Raises SlipwayError or OSError."""
    _configure(CHANGE_NET_OPTIONS, _pack_endpoints(own, peer), options)


def _configure(command: int, context: bytes, options: NetOptions) -> None:
    values = b"".join(_pack(NET_OPTIONS[name], value) for name, value in options.items())
    attributes = _pack(CONTEXT | NESTED, context) + _pack(NET_CONF | NESTED, values)
    reply = _request(_find_family(), command, DRBD_HEADER.pack(-1, 0) + attributes)
    if (result := DRBD_HEADER.unpack_from(reply)[1]) not in SUCCESS:
        raise SlipwayError(f"DRBD rejects the connection's settings with its error {result}")


def _find_family() -> int:
    attributes = _request(CONTROLLER, GET_FAMILY, _pack(FAMILY_NAME, "drbd"))
    while True:
        size, kind, value = struct.unpack_from("=HHH", attributes)
        if kind == FAMILY_ID:
            return int(value)
        attributes = attributes[size + -size % 4 :]


def _request(family: int, command: int, body: bytes) -> bytes:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_GENERIC) as kernel:
        kernel.settimeout(120)
        kernel.send(HEADER.pack(HEADER.size + len(body), family, REQUEST, 1, 0, command, 1) + body)
        reply = kernel.recv(1 << 16)
    kind, negated_error = struct.unpack_from("=4xH10xi", reply)
    if kind == ERROR_MESSAGE:
        raise OSError(-negated_error, os.strerror(-negated_error))
    return reply[HEADER.size :]


def _pack(kind: int, value: bytes | str | int) -> bytes:
    if isinstance(value, str):
        value = value.encode() + b"\0"
    elif isinstance(value, int):
        value = struct.pack("=?" if isinstance(value, bool) else "=I", value)
    return struct.pack("=HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)


def _pack_endpoints(own: Endpoint, peer: Endpoint) -> bytes:
    return _pack(OWN_ADDRESS, _pack_address(*own)) + _pack(PEER_ADDRESS, _pack_address(*peer))


def _pack_address(text: str, port: int) -> bytes:
    """Return a sockaddr_in or a sockaddr_in6."""
    address = ip_address(text)
    family, rest = (
        (socket.AF_INET, "4s8x") if address.version == 4 else (socket.AF_INET6, "4x16s4x")
    )
    return struct.pack("=H", family) + struct.pack(f"!H{rest}", port, address.packed)
