"""Measures how much of a disk a program has read. qemu-img does not report that in bytes."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

from agent.core.cancellation import list_descendants
from agent.core.command_plan import Command
from agent.core.progress import Meter

# The unit of st_blocks.
BLOCK_BYTES = 512


def meter_reading(
    step: Command, text: str, source: Path, program: str = "", length: int = 0
) -> Command:
    """Report how much of a file or device the step's program, or the given one, has read.

    `length` is the number of bytes that it reads, if that is only a part of the source.
    """

    def read() -> tuple[int, int]:
        total = length or _measure_file(source)
        return min(count_read_bytes(program or step.argv[0]), total), total

    return replace(step, meter=Meter(text, read))


def count_read_bytes(program: str) -> int:
    """Return the bytes that a running descendant of this name has read. Raises OSError."""
    for pid in list_descendants(os.getpid()):
        if Path(f"/proc/{pid}/comm").read_text().strip() == program:
            # The first line is "rchar: BYTES".
            return int(Path(f"/proc/{pid}/io").read_text().split()[1])
    raise ProcessLookupError(program)


def count_data_bytes(found: os.stat_result) -> int:
    """Return a file's size without its holes, which are not copied."""
    return min(found.st_size, found.st_blocks * BLOCK_BYTES)


def _measure_file(path: Path) -> int:
    if not path.is_block_device():
        return count_data_bytes(path.stat())
    with path.open("rb") as device:
        return device.seek(0, os.SEEK_END)
