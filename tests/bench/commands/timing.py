"""Times the steps of a scenario on the first member."""

from __future__ import annotations

import itertools
import json
import shutil
import statistics
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path

from agent.core.errors import SlipwayError
from tests.bench.commands.model import BOX, FRESH, Call, Scenario, Way
from tests.bench.commands.table import Table
from tests.cluster.members import Members, wait_until_idle

HOOKS = ("/etc/libvirt/hooks/qemu.d/slipway", "/usr/share/lxc/config/common.conf.d/50-slipway.conf")
IDLE_SECONDS, TIMEOUT_SECONDS = 0.2, 90
# The exit status of `timeout`.
TIMED_OUT = 124


@dataclass
class Bench:
    """Members, and the table of their results. `box` is the VMID of that container."""

    members: Members
    table: Table
    box: int = 0
    _numbers: Iterator[int] = field(default_factory=lambda: itertools.count(20000))

    def __post_init__(self) -> None:
        shutil.copy(Path(__file__).with_name("timer.py"), self.members[0].root / "root")

    def time_call(self, call: Call) -> float:
        """Return the seconds of a call, in a scope of its own. Raises SlipwayError."""
        text = json.dumps(call if isinstance(call, str) else asdict(call))
        text = text.replace(FRESH, str(next(self._numbers))).replace(BOX, str(self.box))
        argv = ["systemd-run", "--scope", "--quiet", "timeout", str(TIMEOUT_SECONDS)]
        done = self.members[0].run(
            [*argv, "python3", "-IS", "/root/timer.py"], input=text, check=False
        )
        if done.status:
            late = f"it did not end within {TIMEOUT_SECONDS} seconds"
            raise SlipwayError(late if done.status == TIMED_OUT else done.stderr or "it was killed")
        return float(done.stdout)

    def compare(self, name: str, scenario: Scenario, ways: Sequence[Way]) -> None:
        """Print a row for each named step and each of the ways that it has."""
        if not (ways := [way for way in ways if scenario.has(way)]):
            return
        with self.table.surviving(name):
            if scenario.before:
                self.time_call(scenario.before)
            with self._without_hooks():
                beside = dict(self._repeat(scenario, "beside"))
            for way in ways:
                for index, seconds in self._repeat(scenario, way):
                    step = scenario.steps[index]
                    figures = seconds, beside.get(index, float("nan")), step.goal
                    self.table.print_row(f"{step.name} ({way})", *figures, may_grow=step.may_grow)
        if scenario.after:
            with self.table.surviving(f"after {name}"):
                self.time_call(scenario.after)

    def _repeat(self, scenario: Scenario, way: Way) -> Iterator[tuple[int, float]]:
        """Yield each measured step's index and median. A step that fails is not repeated."""
        times: dict[int, list[float]] = {index: [] for index in range(len(scenario.steps))}
        wait_until_idle(self.members, IDLE_SECONDS)
        for _ in range(scenario.repeats):
            for index in list(times):
                step = scenario.steps[index]
                own = step.get_call(way)
                if not (call := step.cli if own is None else own):
                    continue
                if step.name and own and scenario.changes:
                    wait_until_idle(self.members, IDLE_SECONDS)
                try:
                    times[index].append(self.time_call(call))
                except SlipwayError as error:
                    self.table.print_failure(f"{step.name or step.cli} ({way})", error)
                    del times[index]
                    continue
                if step.name and own and len(times[index]) == scenario.repeats:
                    yield index, statistics.median(times[index])

    @contextmanager
    def _without_hooks(self) -> Iterator[None]:
        """An empty script covers each of Slipway's hooks, so libvirt and LXC need no restart."""
        with ExitStack() as stack:
            for node in self.members:
                (node.root / "root/empty").write_text("#!/bin/sh\n")
                (node.root / "root/empty").chmod(0o755)
                for hook in HOOKS:
                    node.run(["mount", "--bind", "/root/empty", hook])
                    stack.callback(node.run, ["umount", "--lazy", hook])
            yield
