"""Disks that lose what was not flushed when the power is cut, as real ones do.

nbdkit takes a disk's writes and keeps them for itself until the machine flushes: only then are they
in the image.
"""

from __future__ import annotations

import subprocess
from pathlib import Path

from agent.core.command import run
from image.tryout.spec import GIB
from image.tryout.wait import until

START_LIMIT = 30.0
# A served image cannot grow: it needs room for all that the disk holds, and for qcow2's tables.
TABLES = GIB


class WriteCache:
    """A disk's cache while the machine is on. socket: where QEMU finds the disk."""

    def __init__(self, image: Path, size: int, socket: Path) -> None:
        """image: qcow2, of a disk of `size` bytes."""
        run(["truncate", f"--size=>{size + TABLES}", image])
        served = ["--filter=cache", "file", str(image), "cache=writeback"]
        argv = ["nbdkit", "--foreground", "--exit-with-parent", "--unix", str(socket), *served]
        self._process = subprocess.Popen(argv)
        until(lambda: socket.exists() or None, START_LIMIT, "the disk", where=str(image))

    def lose(self) -> None:
        """Forget what was not flushed. The disk is gone for QEMU."""
        self._process.kill()
        self._process.wait()
