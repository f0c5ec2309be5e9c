"""The kernel's own client of Ceph, with which a node needs none of Ceph's programs."""

from __future__ import annotations

import ctypes
import os
import socket
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.ports import CEPH_MONITOR, format_host

MS_NOSUID, MS_NODEV = 2, 4


def resolve_monitors(monitors: Iterable[str]) -> list[str]:
    """Return the addresses of those that resolve, because the kernel takes no names."""
    addresses = []
    for host in monitors:
        with suppress(socket.gaierror):
            addresses.append(format_host(str(socket.getaddrinfo(host, None)[0][4][0])))
    return addresses


def mount_cephfs(monitors: Iterable[str], folder: str, options: str, secret: Path) -> None:
    """Mount a file system. The program `mount` would show the key in the list of processes."""
    source = ",".join(f"{host}:{CEPH_MONITOR}" for host in resolve_monitors(monitors)) + ":/"
    data = f"{options},ms_mode=prefer-crc,secret={secret.read_text().strip()}"
    libc, flags = ctypes.CDLL(None, use_errno=True), ctypes.c_ulong(MS_NOSUID | MS_NODEV)
    if libc.mount(source.encode(), os.fsencode(folder), b"ceph", flags, data.encode()):
        raise SlipwayError(
            f"the kernel cannot mount CephFS: {os.strerror(ctypes.get_errno())}",
            hint="For the kernel's reason, run: journalctl --dmesg --grep ceph",
            code=ErrorCode.UNAVAILABLE,
        )
