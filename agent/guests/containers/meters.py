"""Measures how far tar, cp and dd have come, from what /proc shows about them."""

from __future__ import annotations

import os
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from agent.core.cancellation import list_descendants
from agent.core.command_plan import Command, command
from agent.core.process import Argument
from agent.core.progress import Meter


def plan_metered_copy(*argv: Argument, total: int = 0) -> Command:
    """Plan a copy whose progress is the bytes that it has read. `total` is 0 if it is unknown."""

    def read() -> tuple[int, int]:
        return sum(_read_number(process / "io", "rchar") for process in _list_programs()), total

    return replace(command(*argv), meter=Meter("Copying the disk", read))


def make_archive_meter(archive: Path) -> Meter:
    """Return a meter of the position at which tar, or its decompressor, reads an archive."""

    def read() -> tuple[int, int]:
        for descriptor in (x for process in _list_programs() for x in process.glob("fd/*")):
            # A program may close a file at any time.
            with suppress(OSError):
                if descriptor.samefile(archive):
                    position = _read_number(
                        descriptor.parents[1] / "fdinfo" / descriptor.name, "pos"
                    )
                    return position, archive.stat().st_size
        raise FileNotFoundError(f"no program reads {archive}")

    return Meter("Extracting the template", read)


def _list_programs() -> list[Path]:
    return [Path(f"/proc/{pid}") for pid in list_descendants(os.getpid())]


def _read_number(path: Path, field: str) -> int:
    words = path.read_text().split()
    return int(words[words.index(f"{field}:") + 1])
