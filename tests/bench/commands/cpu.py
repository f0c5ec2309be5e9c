"""Measures the CPU time that one member's change costs the other members."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Sequence

from tests.bench.commands.scenarios import CREATE, DELETE
from tests.bench.commands.timing import Bench
from tests.cluster.members import wait_until_idle
from tests.cluster.node import Node

GOAL = 0.2
CHANGES = (CREATE.cli, "slipway vm set own --memory 192M", DELETE.cli) * 2
# Members would handle closer changes together. The window also covers what follows the last one.
PAUSE_SECONDS, WINDOW_SECONDS = 3, 30
ALL, PACEMAKER = "", "system.slice/pacemaker.service"


def read_microseconds(nodes: Sequence[Node]) -> Counter[str]:
    used: Counter[str] = Counter()
    for node in nodes:
        for group in (ALL, PACEMAKER):
            text = (node.cgroups / node.name / group / "cpu.stat").read_text()
            used[group] += int(text.split()[1])
    return used


def measure_others(bench: Bench) -> dict[str, float]:
    """Return the other members' CPU seconds for one change, beyond idling, by control group."""
    others = bench.members[1:]

    def spend(lines: Sequence[str]) -> tuple[Counter[str], float]:
        before, begin = read_microseconds(others), time.monotonic()
        for line in lines:
            time.sleep(max(PAUSE_SECONDS - bench.time_call(line), 0))
        time.sleep(max(begin + WINDOW_SECONDS - time.monotonic(), PAUSE_SECONDS))
        return read_microseconds(others) - before, time.monotonic() - begin

    wait_until_idle(bench.members, PAUSE_SECONDS)
    (busy, busy_seconds), (idle, idle_seconds) = spend(CHANGES), spend(())
    scale = busy_seconds / idle_seconds
    return {x: (busy[x] - idle[x] * scale) / 1e6 / len(CHANGES) for x in (ALL, PACEMAKER)}
