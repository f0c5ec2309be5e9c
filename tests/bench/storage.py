"""Compares the storages `cluster` and `local` on nodes in namespaces: ./build.sh bench storage

qemu-img writes through QEMU's own block layer, as a VM's disk does. All nodes share this host's
CPUs and disk, so `cluster` writes its three copies to the disk to which `local` writes one.
"""

from __future__ import annotations

import re
import statistics
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from agent.ceph.model import POOL, STORAGE
from tests.cluster import ceph
from tests.cluster.guests import IMAGES
from tests.cluster.laboratory import laboratory
from tests.cluster.node import Node

ROUNDS = 3
DISKS = {"local": f"{IMAGES}/bench.raw", STORAGE: f"rbd:{POOL}/bench"}
DAEMONS = ("ceph-mon", "ceph-mgr", "ceph-osd")


@dataclass(frozen=True)
class Load:
    """Sequential writes, with a flush after every `flush_interval` of them."""

    title: str
    size: str
    count: int
    depth: int
    flush_interval: int


LOADS = (
    Load("4 KiB synchronous writes per second", "4k", 1000, 1, 1),
    Load("1 MiB sequential writes, MiB/s", "1M", 256, 16, 256),
)


def measure_rate(node: Node, disk: str, load: Load) -> float:
    """Return the writes per second."""
    argv = ["qemu-img", "bench", "-w", "-f", "raw", "-t", "none", "--pattern", "165"]
    argv += ["-s", load.size, "-c", str(load.count), "-d", str(load.depth)]
    said = node.run([*argv, "--flush-interval", str(load.flush_interval), disk], timeout=900).stdout
    (seconds,) = re.findall(r"completed in ([0-9.]+) seconds", said)
    return load.count / float(seconds)


def read_daemon_memory(node: Node) -> Iterator[tuple[str, float]]:
    """Yield each daemon's name and its proportional set size in MiB."""
    for daemon in DAEMONS:
        for pid in node.run(["pgrep", "--exact", daemon]).stdout.split():
            text = node.run(["cat", str(Path("/proc", pid, "smaps_rollup"))]).stdout
            (kibibytes,) = re.findall(r"^Pss: +(\d+) kB", text, re.MULTILINE)
            yield f"{node.name} {daemon}", int(kibibytes) / 1024


def main() -> None:
    with laboratory("bstore", ceph=True) as lab, ceph.three_servers(lab) as members:
        node = members[0]
        idle = dict(row for member in members for row in read_daemon_memory(member))
        for disk in DISKS.values():
            node.run(["qemu-img", "create", "-f", "raw", disk, "1G"])
        print(f"{f'median of {ROUNDS} rounds':40}{'local':>10}{STORAGE:>10}{'ratio':>8}")
        for load in LOADS:
            rounds = [[measure_rate(node, x, load) for x in DISKS.values()] for _ in range(ROUNDS)]
            local, cluster = map(statistics.median, zip(*rounds, strict=True))
            print(f"{load.title:40}{local:10.0f}{cluster:10.0f}{cluster / local:8.2f}", flush=True)
        print(f"\n{'memory (PSS), MiB':40}{'before':>10}{'after':>10}")
        for name, used in (row for member in members for row in read_daemon_memory(member)):
            print(f"{name:40}{idle[name]:10.0f}{used:10.0f}")


if __name__ == "__main__":
    main()
