"""The writes with which storages are compared. They pass through QEMU's block layer."""

from __future__ import annotations

import re
from dataclasses import dataclass

ROUNDS = 5
KIB, MIB = 1 << 10, 1 << 20
VOLUME_MIB = 256


@dataclass(frozen=True)
class Load:
    """A pattern of writes. `unit` names one write per second."""

    title: str
    size: int
    count: int
    depth: int
    flush_interval: int
    unit: str


LOADS = (
    Load("1 MiB sequential", MIB, VOLUME_MIB, 8, 256, "MiB/s"),
    Load("4 KiB synchronous", 4 * KIB, 1000, 1, 1, "writes/s"),
)


def measure(run, target: str, load: Load) -> float:
    """Return the writes per second, after checking that the data has arrived."""
    sizes = ("-s", str(load.size), "-c", str(load.count), "-d", str(load.depth))
    pattern = str(load.size // KIB % 251)
    argv = ["qemu-img", "bench", "-w", "-f", "raw", "-t", "none", f"--pattern={pattern}"]
    output = run([*argv, *sizes, f"--flush-interval={load.flush_interval}", target]).stdout
    check = f"read -P {pattern} {load.size * (load.count - 1)} {load.size}"
    run(["qemu-io", "-r", "-f", "raw", "-c", check, target])
    return load.count / float(re.findall(r"completed in ([\d.]+) seconds", output)[0])
