"""`./build.sh bench storage`: writes to the storages `cluster` and `local`, and Ceph's RAM.

Three nodes in namespaces share this host's CPUs and disk. `qemu-img bench` writes to a raw volume
through QEMU's block layer, as a VM with the cache mode `none` does. `rbd bench` writes the same to
an image that Ceph's own tool has created in the same pool. tests.bench.mirror measures DRBD.
"""

from __future__ import annotations

import re
import statistics
import sys

from agent.core.cli_table import format_table
from agent.storage.ceph.model import POOL
from tests.bench.writes import KIB, LOADS, ROUNDS, VOLUME_MIB, Load, measure
from tests.cluster import ceph
from tests.cluster.guests import IMAGES
from tests.cluster.node import Node
from tests.kernel.outside import Machine

TARGETS = {"local": f"{IMAGES}/bench", "cluster": f"rbd:{POOL}/bench"}


def measure_bare(node: Node, load: Load) -> float:
    """Return the writes per second of `rbd bench`, each of which waits for all copies."""
    sizes = (f"--io-size={load.size}", f"--io-total={load.size * load.count}")
    argv = ["rbd", "bench", "--rbd-cache=false", "--io-type=write", f"--io-threads={load.depth}"]
    output = node.run([*argv, *sizes, f"{POOL}/bare"]).stdout
    return float(re.findall(r"ops/sec:\s+([\d.]+)", output)[-1])


def read_memory(node: Node, daemon: str) -> str:
    """Return a daemon's proportional set size in MiB."""
    pid = node.run(["pgrep", "--exact", daemon]).stdout.strip()
    rollup = node.run(["cat", f"/proc/{pid}/smaps_rollup"]).stdout
    return str(int(re.findall(r"^Pss:\s+(\d+)", rollup, re.MULTILINE)[0]) // KIB)


def report(nodes: list[Node]) -> None:
    """Measure on the first node. The storages take turns, and each figure is a median."""
    first, rows = nodes[0], []
    for storage in TARGETS:
        first.run(["virsh", "vol-create-as", storage, "bench", f"{VOLUME_MIB}M", "--format=raw"])
    first.run(["rbd", "create", f"--size={VOLUME_MIB}M", f"{POOL}/bare"])
    for load in LOADS:
        rounds = [
            [*(measure(first.run, x, load) for x in TARGETS.values()), measure_bare(first, load)]
            for _ in range(ROUNDS)
        ]
        local, cluster, bare = (statistics.median(each) for each in zip(*rounds, strict=True))
        figures = (f"{each:.0f} {load.unit}" for each in (local, cluster, bare))
        rows.append((load.title, *figures, f"{cluster / local:.2f}", f"{cluster / bare:.2f}"))
    header = ("writes", *TARGETS, "rbd bench", "cluster / local", "cluster / rbd bench")
    print(format_table(header, rows), end="\n\n")
    daemons = ("ceph-mon", "ceph-mgr", "ceph-osd")
    memory = [(node.name, *(read_memory(node, each) for each in daemons)) for node in nodes]
    print(format_table(("MiB of RAM", *daemons), memory))


def compare_ceph() -> None:
    with ceph.open_rack("bstore") as rack:
        print("forming a cluster of three nodes", flush=True)
        nodes = ceph.form(rack, (1, 2, 3), ha=False)
        ceph.wait_until_healthy(nodes[0], 3)
        ceph.wait_for_storage(nodes[0])
        report(nodes)


def compare_drbd() -> None:
    print("starting two VMs with the node's kernel", flush=True)
    machine = Machine()
    with machine.stack:
        machine.boot()
        answer = machine.run("node1", ["tests.bench.mirror", "compare"])
    print(answer.get("value") or sys.exit(answer["error"]))


if __name__ == "__main__":
    for part in sys.argv[1:] or ("ceph", "drbd"):
        {"ceph": compare_ceph, "drbd": compare_drbd}[part]()
