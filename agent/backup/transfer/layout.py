"""How a snapshot stores a VM's disks. Pure.

A disk is a set of files of 4 MiB, its segments: `vda.disk/00001/00000300` has the bytes from
300 * 4 MiB on. A segment without a file is zeros. `disks.json` lists the segments that have a file,
so that a lost file is never taken for zeros.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Annotated, Literal, Self

from pydantic import Field, NonNegativeInt, model_validator

from agent.core.model import LenientModel

SEGMENT_BYTES = 4 << 20
SEGMENTS_PER_FOLDER = 256
INDEX_FILE = "disks.json"
MAX_DISK_BYTES = 1 << 48


class DiskLayout(LenientModel):
    """A disk's size in bytes, and its runs of segments: the first, and the one after the last."""

    size: Annotated[int, Field(ge=0, le=MAX_DISK_BYTES)]
    present: tuple[tuple[NonNegativeInt, NonNegativeInt], ...]

    @model_validator(mode="after")
    def _check_order(self) -> Self:
        bounds = [*chain.from_iterable(self.present), count_segments(self.size)]
        if bounds != sorted(bounds):
            raise ValueError("the segments are out of order, or beyond the end of the disk")
        return self

    def list_segments(self) -> Iterator[int]:
        """Yield the number of each segment that has a file."""
        return chain.from_iterable(range(*run) for run in self.present)

    @property
    def data_bytes(self) -> int:
        """The total size of the segments' files."""
        return sum(
            min(end * SEGMENT_BYTES, self.size) - x * SEGMENT_BYTES for x, end in self.present
        )


class DiskIndex(LenientModel):
    """The content of `disks.json`: each saved disk by its target."""

    schema_version: Literal[1] = 1
    disks: dict[str, DiskLayout]


def count_segments(size: int) -> int:
    """Return the number of segments of a disk of this size."""
    return -(-size // SEGMENT_BYTES)


def measure_segment(size: int, segment: int) -> int:
    """Return the length of a segment of a disk of this size. Only the last can be short."""
    return min(SEGMENT_BYTES, size - segment * SEGMENT_BYTES)


def name_disk_folder(target: str) -> str:
    """Return the name of the directory with a disk's segments."""
    return f"{target}.disk"


def name_segment(segment: int) -> tuple[str, str]:
    """Return the names of a segment's subdirectory and of its file."""
    return f"{segment // SEGMENTS_PER_FOLDER:05}", f"{segment:08}"


def group_into_runs(segments: Iterable[int]) -> tuple[tuple[int, int], ...]:
    """Return ascending numbers as runs; see `DiskLayout`."""
    runs: list[tuple[int, int]] = []
    for each in segments:
        first = runs.pop()[0] if runs and runs[-1][1] == each else each
        runs.append((first, each + 1))
    return tuple(runs)
