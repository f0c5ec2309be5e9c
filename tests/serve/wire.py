"""A network segment with the netboot server and a client."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import pytest

from agent.core.process import run

SERVER = "192.0.2.1"
LIMIT = 120


@dataclass(frozen=True)
class Wire:
    """Two network namespaces, held by processes: `machines` is the server's end, `eth0` the
    machine's.
    """

    server: int
    machine: int


@pytest.fixture(scope="module")
def wire() -> Iterator[Wire]:
    with namespace() as server, namespace() as machine:
        ends = ["machines", "netns", str(server), "type", "veth", "peer", "name", "eth0"]
        run(["ip", "link", "add", *ends, "netns", str(machine)])
        run([*enter(server), "ip", "address", "add", f"{SERVER}/24", "dev", "machines"])
        # By this one it speaks TFTP; firmware would use the address that it was offered.
        run([*enter(machine), "ip", "address", "add", "192.0.2.9/24", "dev", "eth0"])
        for holder, link in ((server, "lo"), (server, "machines"), (machine, "eth0")):
            run([*enter(holder), "ip", "link", "set", link, "up"])
        yield Wire(server, machine)


@contextmanager
def namespace() -> Iterator[int]:
    """The process that holds a new network namespace."""
    holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
    try:
        end = time.monotonic() + LIMIT
        while network_of(holder.pid) == network_of(os.getpid()):
            assert time.monotonic() < end, "no network namespace"
            time.sleep(0.01)
        yield holder.pid
    finally:
        holder.kill()
        holder.wait()


def network_of(process: int | str) -> str:
    return os.readlink(f"/proc/{process}/ns/net")


def enter(holder: int) -> list[str]:
    return ["nsenter", f"--net=/proc/{holder}/ns/net", "--"]
