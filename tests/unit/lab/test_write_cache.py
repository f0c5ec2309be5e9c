"""A disk with a cache of its own, written to by QEMU's own tool."""

from __future__ import annotations

import subprocess
import tempfile
from pathlib import Path

from agent.core.process import run
from image.tryout.spec import MIB
from image.tryout.write_cache import WriteCache

WRITES = ("write -P 1 0 64k", "write -P 2 1M 64k", "flush", "write -P 3 0 4k", "write -P 4 2M 64k")
# It says two lines of each write.
LINES = 8
KEPT = ("read -P 1 0 64k", "read -P 2 1M 64k", "read -P 0 2M 64k")


def qemu_io(disk: str, *commands: str) -> list[str]:
    words = [word for command in commands for word in ("-c", command)]
    return ["qemu-io", "-f", "qcow2", "-t", "writeback", *words, disk]


def test_what_was_not_flushed_is_lost(tmp_path: Path) -> None:
    image = tmp_path / "disk.qcow2"
    run(["qemu-img", "create", "-q", "-f", "qcow2", image, str(64 * MIB)])
    with tempfile.TemporaryDirectory() as folder:
        socket = Path(folder) / "disk"
        cache = WriteCache(image, 64 * MIB, socket)
        # It flushes when it ends, so it is kept from that.
        writing = qemu_io(f"nbd+unix:///?socket={socket}", *WRITES, "sleep 600000")
        with subprocess.Popen(["stdbuf", "-oL", *writing], stdout=subprocess.PIPE) as machine:
            assert machine.stdout
            for _ in range(LINES):
                machine.stdout.readline()
            cache.lose()
            machine.kill()
    assert "failed" not in run(qemu_io(str(image), *KEPT)).stdout
