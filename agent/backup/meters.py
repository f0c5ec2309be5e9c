"""Measures the programs that copy a guest's data. None of them reports its progress in bytes."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from functools import cache
from pathlib import Path

from agent.core.command_plan import Command
from agent.core.process import run
from agent.core.progress import Meter, metering
from agent.node.hypervisor import make_vm_argv
from agent.storage.volumes.meters import count_data_bytes, count_read_bytes


def meter_archiving(step: Command, text: str, root: Path) -> Command:
    """Report how much of a directory tree tar has read."""

    def guard(call: Callable[[], object]) -> object:
        # This cannot run in the meter's thread, which might keep the file system from unmounting.
        total = _measure_tree(root)
        with metering(Meter(text, lambda: (min(count_read_bytes("tar"), total), total))):
            return call()

    return replace(step, guard=guard)


def meter_vm_backup(step: Command, guest: str, disks: Iterable[str], folder: Path) -> Command:
    """Report the size of virtnbdbackup's output against the allocated size of the disks.

    A compressed backup ends before it reaches the total.
    """

    @cache
    def read_total() -> int:
        query = make_vm_argv("domblkinfo", guest)
        reports = "".join(run([*query, "--device", disk]).stdout for disk in disks)
        return sum(map(int, re.findall(r"^Allocation:\s+(\d+)", reports, re.MULTILINE)))

    def read() -> tuple[int, int]:
        total, done = read_total(), _measure_tree(folder)
        return done, max(done, total)

    return replace(step, meter=Meter(f"backing up {guest}", read))


def _measure_tree(root: Path) -> int:
    total = 0
    for folder, _, names in os.walk(root):
        for name in names:
            with suppress(OSError):
                total += count_data_bytes(os.lstat(os.path.join(folder, name)))
    return total
