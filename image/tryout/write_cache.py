"""Disks that lose unflushed writes at a power cut, as real disks do.

nbdkit caches a disk's writes, and passes them to the image only when the VM flushes.
"""

from __future__ import annotations

import subprocess
from pathlib import Path

from agent.core.process import run
from image.tryout.spec import GIB
from image.tryout.wait import wait_until

START_TIMEOUT = 30.0
# An image cannot grow while nbdkit serves it, so it needs this much extra space for qcow2's tables.
QCOW2_OVERHEAD_BYTES = GIB


class WriteCache:
    """The write cache of a running VM's disk. QEMU connects to the disk at `socket`."""

    def __init__(self, image: Path, size: int, socket: Path) -> None:
        """Serve the qcow2 `image` of a disk of `size` bytes."""
        run(["truncate", f"--size=>{size + QCOW2_OVERHEAD_BYTES}", image])
        served = ["--filter=cache", "file", str(image), "cache=writeback"]
        argv = ["nbdkit", "--foreground", "--exit-with-parent", "--unix", str(socket), *served]
        self._process = subprocess.Popen(argv)
        wait_until(lambda: socket.exists() or None, START_TIMEOUT, "the disk", where=str(image))

    def lose(self) -> None:
        """Discard the unflushed writes, and disconnect the disk from QEMU."""
        self._process.kill()
        self._process.wait()
