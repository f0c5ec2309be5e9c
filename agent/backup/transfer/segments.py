"""Gives each segment of a disk a stamp, which restic sees as the modification time of its file.

restic skips a file whose time is the same in the guest's previous snapshot. One rule makes that
safe: a segment with the same stamp has the same bytes. So it does not matter which snapshot or
repository restic compares with, or whether earlier backups have failed.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import compress, count

from agent.backup.transfer.layout import SEGMENT_BYTES, DiskLayout, count_segments, group_into_runs
from agent.storage.volumes.nbd import Export

# The stamp of a segment that reads as zeros, and has no file.
HOLE = 0
Runs = Iterable[tuple[int, int]]


@dataclass(frozen=True)
class SegmentedDisk:
    """A disk at the instant of a backup, with the stamp of each segment."""

    export: Export
    stamps: array[int]

    @property
    def layout(self) -> DiskLayout:
        """The disk's entry in the snapshot's index."""
        present = group_into_runs(compress(count(), self.stamps))
        return DiskLayout(size=self.export.size, present=present)


def stamp_all(export: Export, stamp: int) -> SegmentedDisk:
    """Give every segment with data the new stamp, so that all of them are read."""
    total = count_segments(export.size)
    return stamp_changed(export, array("q", [HOLE]) * total, [(0, total)], stamp)


def stamp_changed(export: Export, stamps: array[int], changed: Runs, stamp: int) -> SegmentedDisk:
    """Give the changed segments the new stamp, or mark them as holes. Raises SlipwayError.

    While the guest discards a block, QEMU can report it as zeros, although it has just saved the
    block for the backup. A later query finds the saved block, so a hole needs two queries.
    """
    stamps = stamps[:]
    for first, end in changed:
        stamps[first:end] = array("q", [HOLE]) * (end - first)
        for _ in range(2):
            for start, stop in group_into_runs(x for x in range(first, end) if stamps[x] == HOLE):
                data = export.list_data(start * SEGMENT_BYTES, stop * SEGMENT_BYTES)
                for segment in cover_with_segments(data):
                    stamps[segment] = stamp
    return SegmentedDisk(export, stamps)


def cover_with_segments(extents: Runs) -> Iterator[int]:
    """Yield each segment once that ascending ranges of bytes touch."""
    following = 0
    for start, end in extents:
        yield from range(max(following, start // SEGMENT_BYTES), count_segments(end))
        following = count_segments(end)
