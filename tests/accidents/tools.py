"""Accidents in the middle of a command of Slipway: a program fails, or the power beside it."""

from __future__ import annotations

import json
import os
import re
import sys
import traceback
from collections.abc import Callable, Iterable
from dataclasses import asdict, dataclass, field
from functools import partial
from mmap import mmap
from pathlib import Path
from signal import SIGKILL
from tempfile import TemporaryDirectory
from typing import Literal

from agent.__main__ import main
from agent.core import process
from agent.core.executors import Executor, Invocation, Outcome
from agent.runtime.tasks import runner

# These change nothing, so there is nothing to lose beside them.
ASKING = re.compile(
    r"(lxc-info|stat|lvs|findmnt|lsblk|systemd-escape|qemu-img info|sfdisk --json|wipefs --no-act"
    r"|btrfs (subvolume|qgroup|filesystem) show|btrfs replace status|zfs (list|get)|zpool status"
    r"|virsh (domid|pool-dumpxml)|virt-install .*--print-xml"
    r"|virsh( \S+){0,2} (capabilities|cpu-models))\b"
)
How = Literal["fails", "ends badly", "cut before", "cut after"]


@dataclass(frozen=True)
class Accident:
    """At the program with this number, from 0: it does nothing, or all, and fails; or the power
    fails.
    """

    number: int
    how: How


@dataclass
class Programs:
    """An executor that injects the accident. happened: its first byte tells that; cut:
    ends this process, or does as if.
    """

    accident: Accident
    happened: mmap | bytearray
    cut: Callable[[], object]
    begun: int = 0
    execute: Executor = field(default_factory=lambda: process.execute)

    def __call__(self, call: Invocation) -> Outcome:
        if ASKING.match(" ".join(call.argv)):
            return self.execute(call)
        self.begun += 1
        if self.begun != self.accident.number + 1:
            return self.execute(call)
        self.happened[0] = 1
        if self.accident.how == "cut before":
            self.cut()
        if self.accident.how != "fails":
            self.execute(call)
        if self.accident.how == "cut after":
            self.cut()
        return 1, b"", b"an accident"


@dataclass(frozen=True)
class Ended:
    """How a command ended. cut: with the power; happened: the accident; output: what it printed."""

    status: int
    cut: bool
    happened: bool
    output: str


def slipway(words: Iterable[str], accident: Accident | None = None) -> Ended:
    """Run a command of `slipway`. Raises AssertionError when it ends with a traceback."""
    with TemporaryDirectory() as folder, mmap(-1, 1) as happened:
        output = Path(folder, "output")
        output.touch()
        child = os.fork()
        if child == 0:
            # The fault is injected into this process, so a task must not get its own unit.
            runner.SYSTEMD_MARKER = Path(folder, "no-systemd")
            if accident:
                process.execute = Programs(
                    accident, happened, partial(os.kill, os.getpid(), SIGKILL)
                )
            _run(tuple(words), output)
        _, status = os.waitpid(child, 0)
        ended = Ended(status, os.WIFSIGNALED(status), happened[0] == 1, output.read_text())
    assert ended.cut or os.WEXITSTATUS(status) in (0, 1), ended.output
    return ended


def _run(words: tuple[str, ...], output: Path) -> None:
    status = 3
    try:
        with output.open("w", buffering=1) as sys.stdout:
            sys.stderr = sys.stdout
            try:
                status = main(words)
            except BaseException:
                traceback.print_exc()
    finally:
        os._exit(status)


if __name__ == "__main__":
    # NUMBER HOW WORDS…, for who draws the accidents of several nodes.
    end = slipway(sys.argv[3:], Accident(int(sys.argv[1]), sys.argv[2]))
    print(json.dumps(asdict(end)))
