"""Reads the disks of a mounted backup, and copies them to volumes. The backup is not trusted."""

from __future__ import annotations

import os
import stat
from bisect import bisect_right
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from pydantic import ValidationError

from agent.backup import files
from agent.backup.checksums import DamagedBackupError
from agent.backup.definition import TARGET_PATTERN
from agent.backup.transfer import layout
from agent.backup.transfer.layout import SEGMENT_BYTES, DiskIndex, DiskLayout
from agent.core.bounded import read_bounded
from agent.core.errors import SlipwayError
from agent.core.progress import Meter, metering
from agent.storage import space
from agent.storage.volumes.model import Image
from agent.storage.volumes.nbd import open_image

# Reading several segments at once hides the latency of a distant repository.
READERS = 4
# Enough for 100 TiB in which every other segment is a hole.
MAX_INDEX_BYTES = 256 << 20
# Zeros are skipped in blocks of this size, which is that of a qcow2 cluster.
BLOCK_BYTES = 64 << 10
ZEROS = bytes(BLOCK_BYTES)


@dataclass(frozen=True)
class SavedDisk:
    """A disk in a mounted backup. `folder` has its segments."""

    folder: Path
    layout: DiskLayout

    def read_segment(self, segment: int) -> bytes:
        """Return the bytes of a segment. Raises SlipwayError if they are lost or damaged."""
        length, runs = layout.measure_segment(self.layout.size, segment), self.layout.present
        run = bisect_right(runs, segment, key=lambda each: each[0]) - 1
        if run < 0 or segment >= runs[run][1]:
            return bytes(length)
        path = self.folder.joinpath(*layout.name_segment(segment))
        where = path.relative_to(self.folder.parent)
        try:
            if path.parent.is_symlink() or not stat.S_ISREG(path.lstat().st_mode):
                raise files.UnsafeBackupError("this is not a regular file", where)
            with path.open("rb") as file:
                data = file.read(length + 1)
        except OSError as error:
            raise DamagedBackupError(f"a segment cannot be read: {error.strerror}", where) from None
        if len(data) != length:
            raise DamagedBackupError("a segment has the wrong size", where)
        return data

    def estimate_data(self) -> int:
        """Return the bytes that a copy needs at least. Raises OSError."""
        present = list(self.layout.list_segments())

        def read(offset: int, length: int) -> bytes:
            index, start = divmod(offset, SEGMENT_BYTES)
            path = self.folder.joinpath(*layout.name_segment(present[index]))
            if path.parent.is_symlink() or not stat.S_ISREG(path.lstat().st_mode):
                return b""
            with path.open("rb", buffering=0) as file:
                return os.pread(file.fileno(), length, start)

        return space.estimate_data(self.layout.data_bytes, read)

    def copy_to(self, image: Image, text: str) -> None:
        """Write the disk to an image that reads as zeros. Raises SlipwayError."""
        done, total = 0, self.layout.data_bytes
        with (
            open_image(image, writable=True) as target,
            metering(Meter(text, lambda: (done, total))),
        ):
            for segment, data in self._read_ahead():
                blocks = range(-(-len(data) // BLOCK_BYTES))
                used = (x for x in blocks if not ZEROS.startswith(_slice(data, x, x + 1)))
                for first, end in layout.group_into_runs(used):
                    target.write(
                        _slice(data, first, end), segment * SEGMENT_BYTES + first * BLOCK_BYTES
                    )
                done += len(data)

    def _read_ahead(self) -> Iterator[tuple[int, bytes]]:
        pending: deque[Future[tuple[int, bytes]]] = deque()
        with ThreadPoolExecutor(READERS) as pool:
            for segment in self.layout.list_segments():
                pending.append(pool.submit(lambda x: (x, self.read_segment(x)), segment))
                if len(pending) > READERS:
                    yield pending.popleft().result()
            while pending:
                yield pending.popleft().result()


def _slice(data: bytes, first: int, end: int) -> memoryview:
    return memoryview(data)[first * BLOCK_BYTES : end * BLOCK_BYTES]


def read_saved_disks(folder: Path) -> dict[str, SavedDisk]:
    """Return the disks of a mounted backup of a VM, by target. Raises SlipwayError."""
    try:
        index = DiskIndex.model_validate_json(
            read_bounded(folder / layout.INDEX_FILE, MAX_INDEX_BYTES)
        )
    except ValidationError:
        raise SlipwayError(
            "the backup's list of disks is damaged, or a later release has written it"
        ) from None
    if not all(map(TARGET_PATTERN.fullmatch, index.disks)):
        raise files.UnsafeBackupError("a disk has an invalid name", Path(layout.INDEX_FILE))
    return {
        target: SavedDisk(folder / layout.name_disk_folder(target), each)
        for target, each in index.disks.items()
    }
