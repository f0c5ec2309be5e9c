"""Measures how fast nodes in namespaces become an HA cluster: ./build.sh bench cluster [SIZE ...]

Both ways run the agent's cluster step on all nodes at once. A figure covers the time from power-on
until the step is done on every node, and the CPU time that the nodes have used by then.

With a kit that lists all members, each size is a new cluster. Joining takes so long that one
cluster is grown instead: the nodes that each size adds boot together, and the figures accumulate.
This favours joining, because fewer nodes wait in its queue than in a rack that boots at once.

The nodes share this host's CPUs, and run neither libvirt nor Cockpit.
"""

from __future__ import annotations

import argparse
import json
import os
import resource
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from agent.cluster import kit, units
from agent.core.files import write_atomically
from agent.node import config
from image.tryout.errors import EmulationTimeoutError
from image.tryout.wait import wait_until
from tests.cluster.kits import wait_until_kit_is_closed
from tests.cluster.laboratory import Laboratory, laboratory, online
from tests.cluster.node import Node

SIZES = (3, 8, 16)
LARGEST = 32
# The largest size leaves this much RAM, if each member needs as much as while its pcsd runs.
RESERVE_MIB, BUSY_MEMBER_MIB = 2048, 640
# A node's programs, above all systemd, use about eight. Linux allows root 128 by default.
INOTIFY = Path("/proc/sys/fs/inotify/max_user_instances")
INOTIFY_PER_NODE = 16
IDLE_SECONDS = 20.0
PCSD_STOP_SECONDS = 600.0
# On a real node, Corosync's real-time threads have CPUs of their own. Here, those of 16 nodes would
# take turns in slices of 100 ms, miss their timeouts, and never agree on a membership.
NO_REAL_TIME = Path("etc/systemd/system/corosync.service.d/bench.conf")


@dataclass(frozen=True)
class Cost:
    seconds: float = 0.0
    cpu_seconds: float = 0.0

    def __add__(self, other: Cost) -> Cost:
        return Cost(self.seconds + other.seconds, self.cpu_seconds + other.cpu_seconds)


def read_kib(path: Path, name: str) -> int:
    lines = path.read_text().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith(f"{name}:"))


def read_available_mib() -> float:
    return read_kib(Path("/proc/meminfo"), "MemAvailable") / 1024


def read_pss_mib(node: Node) -> Counter[str]:
    """Return the proportional set size of a node's processes, by unit."""
    sizes = Counter()
    for group in (node.cgroups / node.name).rglob("cgroup.procs"):
        with suppress(OSError):
            for pid in group.read_text().split():
                with suppress(OSError):
                    kib = read_kib(Path(f"/proc/{pid}/smaps_rollup"), "Pss")
                    sizes[group.parent.name] += kib / 1024
    return sizes


def read_nodes_cpu_seconds(lab: Laboratory) -> float:
    return int((lab.cgroups / "cpu.stat").read_text().split()[1]) / 1e6


def read_children_cpu_seconds() -> float:
    """Return the CPU time of ended children. The agents are outside their nodes' control groups."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


@contextmanager
def allow_inotify_instances(needed: int) -> Iterator[None]:
    """Raise the host's limit for the duration of the block. systemd exits silently at the limit."""
    before = int(INOTIFY.read_text())
    INOTIFY.write_text(f"{max(before, needed)}\n")
    try:
        yield
    finally:
        INOTIFY.write_text(f"{before}\n")


def start_nodes(lab: Laboratory, nodes: Sequence[Node], limit: float, word: str = "") -> Cost:
    """Power on nodes together, and wait until all are members. Raises EmulationTimeoutError."""
    for node in nodes:
        write_atomically(node.root / NO_REAL_TIME, "[Service]\nRestrictRealtime=yes\n", mode=0o644)
    begin, used = time.monotonic(), read_nodes_cpu_seconds(lab)
    with ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(Node.boot, nodes))
    used += read_children_cpu_seconds()
    agents = [(node, lab.start_agent(node, word)) for node in nodes]

    def are_done() -> bool | None:
        for index, (node, agent) in enumerate(agents):
            if agent.poll():
                # On a real node, systemd restarts an agent that has used up its retries.
                print(f"  the agent of {node.name} has given up, and is restarted", flush=True)
                agents[index] = node, lab.start_agent(node)
        return all(agent.returncode == 0 for _, agent in agents) or None

    wait_until(are_done, limit, "all nodes to be ready", where=lab.name, interval=0.2)
    used = read_nodes_cpu_seconds(lab) + read_children_cpu_seconds() - used
    cost = Cost(time.monotonic() - begin, used)
    assert len(online(nodes[0])) == len(lab.nodes)
    return cost


def print_cost(way: str, size: int, cost: Cost) -> None:
    figures = f"{cost.seconds:9.1f}{cost.cpu_seconds:9.1f}{cost.cpu_seconds / size:16.1f}"
    print(f"{way:8}{size:6}{figures}", flush=True)


def measure_idle(lab: Laboratory, word: str, available_mib: float) -> None:
    """Print what a member uses once the kit is closed and its on-demand services have stopped."""
    nodes = list(lab.nodes.values())
    wait_until_kit_is_closed(nodes, word)

    def has_stopped() -> bool | None:
        argv = ["systemctl", "is-active", *units.ON_DEMAND]
        states = (node.run(argv, check=False).stdout.split() for node in nodes)
        return all(set(state) == {"inactive"} for state in states) or None

    wait_until(has_stopped, PCSD_STOP_SECONDS, "pcsd to stop", where=lab.name, interval=10)
    octets, used = lab.switch.octets(), read_nodes_cpu_seconds(lab)
    time.sleep(IDLE_SECONDS)
    share = IDLE_SECONDS * len(nodes)
    sizes = sorted(map(read_pss_mib, nodes), key=Counter.total)
    totals = ", ".join(f"{each.total():.0f}" for each in sizes)
    print(
        f"  an idle member of {len(nodes)}: {totals} MiB PSS, "
        f"{(available_mib - read_available_mib()) / len(nodes):.0f} MiB less available on the host "
        f"(goal: 400), {(read_nodes_cpu_seconds(lab) - used) / share:.1%} of a CPU, "
        f"{(lab.switch.octets() - octets) / share / 1000:.1f} kB/s",
    )
    largest = (f"{unit} {mib:.0f}" for unit, mib in sizes[-1].most_common(8))
    print(f"  the largest of them, in MiB: {', '.join(largest)}", flush=True)


@contextmanager
def measure_forming(size: int, limit: float, *, idle: bool = False) -> Iterator[Cost]:
    """Form a new cluster, and yield its cost. An idle member is measured after that."""
    with laboratory(f"form{size}") as lab:
        numbers = range(1, size + 1)
        nodes, word = [lab.blank(number) for number in numbers], lab.kit(numbers, ha=True)
        available = read_available_mib()
        cost = start_nodes(lab, nodes, limit, word)
        print_cost("kit", size, cost)
        yield cost
        if idle:
            measure_idle(lab, word, available)


def install_with_tokens(
    node: Node, part: kit.FirstNodeClusterSection | kit.JoiningNodeClusterSection, size: int
) -> None:
    """Write a node's part of a kit with join tokens, as the installer does."""
    if isinstance(part, kit.FirstNodeClusterSection):
        keys, path = f'mode = "create"\nname = "{part.name}"\nha = true', config.CLUSTER_KIT
        secret = json.dumps({"authority": part.authority, "tokens": list(map(str, part.tokens))})
    else:
        keys, path = 'mode = "join"', config.JOIN_TOKEN
        # A node must not lose time with members that a kit for this size would not name.
        secret = part.token.model_copy(update={"members": part.token.members[: size - 1]}).encode()
    (node.root / config.SECRETS.relative_to("/")).mkdir(mode=0o700, parents=True, exist_ok=True)
    (node.root / path.relative_to("/")).write_text(secret)
    with (node.root / config.PATH.relative_to("/")).open("a") as settings:
        settings.write(f"[cluster]\n{keys}\nlinks = {json.dumps(node.addresses)}\n")


def measure_joining(sizes: Sequence[int], limit: float) -> Iterator[tuple[int, Cost]]:
    """Grow one cluster, and yield the accumulated cost of each size."""
    with laboratory(f"join{sizes[-1]}") as lab:
        addresses = {f"node{n}": lab.switch.address(n, 0) for n in range(1, sizes[-1] + 1)}
        now = datetime.now(UTC)
        parts = kit.create_answer_cluster_sections("lab", list(addresses), addresses, now, ha=True)
        cost = Cost()
        for size in sizes:
            nodes = [lab.blank(number) for number in range(len(lab.nodes) + 1, size + 1)]
            for node in nodes:
                install_with_tokens(node, parts[node.name], size)
            cost += start_nodes(lab, nodes, limit)
            print_cost("joining", size, cost)
            yield size, cost


def print_ratio(text: str, ratio: float) -> None:
    print(f"  {text}: {ratio:.2f}", flush=True)


@contextmanager
def report_timeout(what: str) -> Iterator[None]:
    try:
        yield
    except EmulationTimeoutError as error:
        print(f"  {what}: {error}", flush=True)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./build.sh bench cluster")
    parser.add_argument("sizes", nargs="*", type=int, metavar="SIZE")
    parser.add_argument("--minutes", type=float, default=30, help="timeout of each figure")
    options = parser.parse_args()
    if not all(2 <= size <= LARGEST for size in options.sizes):
        parser.error(f"a size is 2 to {LARGEST}")
    return options


def main() -> None:
    options = parse_arguments()
    fitting = min(LARGEST, int((read_available_mib() - RESERVE_MIB) / BUSY_MEMBER_MIB))
    sizes = sorted(set(options.sizes) or {min(size, fitting) for size in (*SIZES, LARGEST)})
    limit = options.minutes * 60
    print(f"{os.cpu_count()} CPUs; RAM for {fitting} nodes. The figures for joining accumulate.")
    print(f"{'way':8}{'nodes':>6}{'time, s':>9}{'CPU, s':>9}{'CPU per node, s':>16}", flush=True)
    with allow_inotify_instances(INOTIFY_PER_NODE * sizes[-1] + 128):
        ((_, created),) = measure_joining([1], limit)
        with measure_forming(1, limit) as cost:
            formed = {1: cost}
        for size in sizes:
            forming = measure_forming(size, limit, idle=size == sizes[0])
            with report_timeout(f"a kit for {size}"), forming as cost:
                formed[size] = cost
                if size == 3:
                    text = "time, 3 nodes / 1 node"
                    print_ratio(f"{text} from a kit (goal: 1.3)", cost.seconds / formed[1].seconds)
                    print_ratio(f"{text} that creates its cluster", cost.seconds / created.seconds)
                elif 3 in formed:
                    ratio = (cost.cpu_seconds / size) / (formed[3].cpu_seconds / 3)
                    print_ratio(f"CPU per node, {size} nodes / 3 (goal at 16: at most 2)", ratio)
        with report_timeout("joining"):
            for size, cost in measure_joining(sizes, limit):
                if size in formed:
                    ratio = cost.seconds / formed[size].seconds
                    print_ratio("time, joining / kit (goal at 16: at least 5)", ratio)


if __name__ == "__main__":
    main()
