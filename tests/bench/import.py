"""`./build.sh bench import`: the extraction of a VMA archive, against the least that it could cost.

The baseline pipes the archive from zstd into a sparse copy, and flushes the copy.
The disk has random, compressible and fragmented data, and three quarters of it are empty.
"""

from __future__ import annotations

import os
import random
import resource
import sys
import time
from collections.abc import Callable, Iterator
from itertools import chain
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.process import run
from agent.importing.vma_source import VmaSource
from agent.storage.volumes.model import Image
from tests.foreign_guests import BLOCK, CLUSTER, Cluster, make_vma_extents, make_vma_header

DISK_BYTES = 2 << 30
ROUNDS = 3
LIMIT = 1.5
DEVICE = "drive-scsi0"


def make_clusters() -> Iterator[Cluster]:
    """Yield the disk: runs of 4 MiB, of which every fourth has data."""
    chance = random.Random(1)
    text = b"".join(path.read_bytes() for path in sorted(Path(os.__file__).parent.glob("*.py")))
    for number in range(DISK_BYTES // CLUSTER):
        start, kind = chance.randrange(len(text) - CLUSTER), number // 64 % 16
        data = b"" if kind % 4 else text[start : start + CLUSTER]
        if kind == 0:
            data = chance.randbytes(CLUSTER)
        elif kind == 4:
            blocks = (data[at : at + BLOCK] for at in range(0, CLUSTER, BLOCK))
            data = b"".join(chance.choice((block, bytes(BLOCK))) for block in blocks)
        yield 1, number, data


def write_archive(path: Path) -> None:
    """Write the compressed archive."""
    header = make_vma_header({"qemu-server.conf": b"scsi0: disk"}, {DEVICE: DISK_BYTES})
    with path.with_suffix("").open("wb") as file:
        file.writelines(chain([header], make_vma_extents(make_clusters())))
    run(["zstd", "-1", "--rm", path.with_suffix("")])


def measure(action: Callable[[], object]) -> tuple[float, float]:
    """Return the elapsed seconds, and the CPU seconds including those of child processes."""
    cpu, start = sum(os.times()[:4]), time.monotonic()
    action()
    return time.monotonic() - start, sum(os.times()[:4]) - cpu


def main() -> int:
    """Print the best round of each. Returns 1 if an extraction exceeds the limit."""
    with TemporaryDirectory(dir=os.environ["SLIPWAY_OUT"]) as folder:
        archive, target = Path(folder, "a.vma.zst"), Path(folder, "target")
        write_archive(archive)

        def copy() -> None:
            script = 'zstd -dc "$1" | cp --sparse=always /dev/stdin "$2" && sync "$2"'
            run(["sh", "-c", script, "sh", archive, target])

        def extract(image_format: str) -> None:
            run(["qemu-img", "create", "-f", image_format, target, str(DISK_BYTES)])
            VmaSource(archive).extract({DEVICE: Image(str(target), image_format)})

        actions = {
            "zstd -d | cp --sparse": copy,
            "import to raw": lambda: extract("raw"),
            "import to qcow2": lambda: extract("qcow2"),
        }
        results: dict[str, list[tuple[float, float]]] = {name: [] for name in actions}
        for _ in range(ROUNDS):
            for name, action in actions.items():
                results[name].append(measure(action))
                target.unlink()
        print(f"disk: {DISK_BYTES >> 20} MiB; archive: {archive.stat().st_size >> 20} MiB")
    best = {name: [min(column) for column in zip(*rounds)] for name, rounds in results.items()}
    base_seconds, base_cpu = next(iter(best.values()))
    for name, (seconds, cpu) in best.items():
        print(
            f"{name:22} {seconds:6.2f} s ({seconds / base_seconds:.2f} x)"
            f" {cpu:6.2f} CPU s ({cpu / base_cpu:.2f} x)"
        )
    peak_kib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    print(f"peak memory of this process: {peak_kib >> 10} MiB")
    return int(any(seconds > LIMIT * base_seconds for seconds, _ in best.values()))


if __name__ == "__main__":
    sys.exit(main())
