"""A watchdog for a node in namespaces: sbd feeds a pipe, and the node loses power without it."""

from __future__ import annotations

import os
import select
import time
from collections.abc import Iterator
from contextlib import contextmanager

from tests.cluster.node import Node
from tests.lab.background import repeated

PIPE = "var/lib/watchdog"
# A pipe has no timeout that could be set: the reader has it.
SETTINGS = f"SBD_WATCHDOG_DEV=/{PIPE}\nSBD_OPTS=-T\n"
LOOK_SECONDS = 0.2
# The last word of a program that ends and wants no reset.
DISARM = b"V"


@contextmanager
def watchdog(node: Node, seconds: float, gaps: list[float] | None = None) -> Iterator[list[float]]:
    """Before sbd starts: give the node a watchdog that waits so long. Yields when it took the
    node's power away, in time.monotonic(). `gaps` gets the seconds between sbd's signals.
    """
    pipe = node.root / PIPE
    os.mkfifo(pipe)
    (node.root / "etc/default/sbd-laboratory").write_text(SETTINGS)
    # Open for writing as well, so that it has no end when sbd has one.
    descriptor = os.open(pipe, os.O_RDWR | os.O_NONBLOCK)
    resets: list[float] = []
    last, armed = 0.0, None

    def look() -> None:
        nonlocal last, armed
        if select.select([descriptor], [], [], 0)[0]:
            if gaps is not None and armed and armed == node.life:
                gaps.append(time.monotonic() - last)
            armed = None if DISARM in os.read(descriptor, 4096) else node.life
            last = time.monotonic()
        elif armed and time.monotonic() - last > seconds:
            if armed == node.life:
                node.power_off()
                resets.append(time.monotonic())
            armed = None

    try:
        with repeated(look, LOOK_SECONDS):
            yield resets
    finally:
        os.close(descriptor)
