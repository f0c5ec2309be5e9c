"""Measures how much a program has read, from what /proc shows about it."""

from __future__ import annotations

import os
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from agent.core.cancellation import list_descendants
from agent.core.command_plan import Command, command
from agent.core.process import Argument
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


def plan_metered_copy(*argv: Argument, total: int = 0) -> Command:
    """Plan a copy whose progress is the bytes that it has read. `total` is 0 if it is unknown."""

    def read() -> tuple[int, int]:
        return sum(_read_number(process / "io", "rchar") for process in _list_programs()), total

    return replace(command(*argv), meter=Meter("Copying the disk", read))


def make_archive_meter(archive: Path) -> Meter:
    """Return a meter of the position at which tar, or its decompressor, reads an archive."""

    def read() -> tuple[int, int]:
        positions = []
        for descriptor in (x for process in _list_programs() for x in process.glob("fd/*")):
            # A program may close a file at any time, or hold it open without reading it.
            with suppress(OSError):
                if descriptor.samefile(archive):
                    info = descriptor.parents[1] / "fdinfo" / descriptor.name
                    positions.append(_read_number(info, "pos"))
        if not positions:
            raise FileNotFoundError(f"no program reads {archive}")
        return max(positions), archive.stat().st_size

    return Meter("Extracting the template", read)


def _list_programs() -> list[Path]:
    return [Path(f"/proc/{pid}") for pid in list_descendants(os.getpid())]


def _read_number(path: Path, field: str) -> int:
    words = path.read_text().split()
    return int(words[words.index(f"{field}:") + 1])
