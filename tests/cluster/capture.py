"""Captures the frames on a node's interfaces, and searches them for a marker."""

from __future__ import annotations

import os
import socket
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from tests.cluster.node import Node

ALL_PROTOCOLS = socket.htons(3)
SO_RCVBUFFORCE = 33


@dataclass
class Capture:
    """The bytes that were captured on each interface, and how often they held the marker."""

    sizes: Counter[str] = field(default_factory=Counter)
    markers: int = 0
    # When each interface had passed another MiB.
    times: dict[str, list[float]] = field(default_factory=dict)

    def add(self, interface: str, frame: bytes, marker: bytes) -> None:
        self.sizes[interface] += len(frame)
        self.markers += frame.count(marker)
        times = self.times.setdefault(interface, [])
        if self.sizes[interface] >> 20 > len(times):
            times.append(time.monotonic())

    def measure_rate(self, interface: str) -> float:
        """Return the bytes per second between the first MiB and the 20th."""
        times = self.times[interface]
        return (19 << 20) / (times[19] - times[0])


@contextmanager
def capture(node: Node, marker: bytes) -> Iterator[Capture]:
    """Capture while the context lasts. The result is complete afterwards."""
    found, ended = Capture(), threading.Event()

    def read(raw: socket.socket) -> None:
        while True:
            with suppress(TimeoutError):
                frame, (interface, *_) = raw.recvfrom(1 << 17)
                if interface.startswith("eth"):
                    found.add(interface, frame, marker)
                continue
            if ended.is_set():
                return

    with ThreadPoolExecutor(1) as pool, pool.submit(_open_socket, node).result() as raw:
        reading = pool.submit(read, raw)
        try:
            yield found
        finally:
            ended.set()
            reading.result()


def _open_socket(node: Node) -> socket.socket:
    """This moves the calling thread into the node's network namespace."""
    with Path("/run/netns", node.namespace).open() as namespace:
        os.setns(namespace, os.CLONE_NEWNET)
    raw = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, ALL_PROTOCOLS)
    raw.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 256 << 20)
    raw.settimeout(0.02)
    return raw
