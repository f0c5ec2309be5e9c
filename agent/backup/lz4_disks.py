"""Reads raw disks that virtnbdbackup has compressed with LZ4, as in the backups of 0.1.0.

Such an image holds the disk as LZ4 frames, each starting at the offset of its data. The frame of
incompressible data is slightly longer than the data. If the next frame follows directly, it has
overwritten the end of this one: at most 4 KiB in 32 MiB.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

from agent.core.command_plan import Command
from agent.core.entry_point import TOP

# A frame's magic number, and the options of those that virtnbdbackup makes.
FRAME_START = re.compile(rb"\x04\x22\x4d\x18[\x5c\x7c]\x40")
# A frame's bytes before the size field, in the whole header, and after the last block.
SIZE_OFFSET, HEADER_BYTES, TRAILER_BYTES = 6, 15, 8
BLOCK_BYTES, CHECKSUM_BYTES = 64 << 10, 4
# This bit is set in the length of an uncompressed block.
UNCOMPRESSED_FLAG = 1 << 31
SECTOR_BYTES = 512


@dataclass(frozen=True)
class Lz4Frame:
    """One LZ4 frame of an image.

    Attributes:
        start: The disk offset where the frame's data begin.
        end: The disk offset where they end.
        whole: The image offset where the last complete block ends.
        plain: The number of uncompressed bytes that can be saved from the next block.
        lost: The number of bytes that are still missing.
    """

    start: int
    end: int
    whole: int
    plain: int = 0
    lost: int = 0


def is_compressed(path: Path) -> bool:
    """Return whether the image begins with an LZ4 frame instead of disk data."""
    with path.open("rb") as image:
        while content := image.read(BLOCK_BYTES):
            if data := content.lstrip(b"\0"):
                return FRAME_START.match(data) is not None
    return False


def count_lost_bytes(path: Path) -> int:
    """Return the number of bytes of the disk that the image lacks."""
    with path.open("rb", buffering=0) as image:
        return sum(piece.lost for piece in _pieces(image))


def measure_disk(path: Path) -> int:
    """Return the size of the disk. The last frame may have made the image longer than that."""
    size = path.stat().st_size
    with path.open("rb", buffering=0) as image:
        return next((x.end for x in _pieces(image) if x.whole + TRAILER_BYTES == size), size)


def plan_decompress(source: Path, target: Path) -> Command:
    """Plan to decompress the image `source` into the raw image `target`."""
    argv = ("python3", "-P", "-m", __name__, str(source), str(target))
    return Command(argv, env={"PYTHONPATH": str(TOP)})


def _pieces(image: BinaryIO) -> Iterator[Lz4Frame]:
    start = _find_frame(image, 0)
    while start is not None:
        image.seek(start + SIZE_OFFSET)
        end = start + int.from_bytes(image.read(8), "little")
        following = _find_frame(image, end)
        yield _piece(image, start, end, following or image.seek(0, os.SEEK_END))
        start = following


def _find_frame(image: BinaryIO, offset: int) -> int | None:
    """Return the offset of the first frame at or after the sector at `offset`."""
    while True:
        try:
            offset += (
                (os.lseek(image.fileno(), offset, os.SEEK_DATA) - offset)
                // SECTOR_BYTES
                * SECTOR_BYTES
            )
        except OSError:
            return None
        image.seek(offset)
        for found in FRAME_START.finditer(image.read(BLOCK_BYTES)):
            if found.start() % SECTOR_BYTES == 0:
                return offset + found.start()
        offset += BLOCK_BYTES


def _piece(image: BinaryIO, start: int, end: int, limit: int) -> Lz4Frame:
    """Parse one frame. At `limit`, the next frame begins or the image ends."""
    offset, left = start + HEADER_BYTES, end - start
    while left > 0:
        image.seek(offset)
        length = int.from_bytes(image.read(4), "little") if offset + 4 <= limit else 0
        behind = offset + 4 + length % UNCOMPRESSED_FLAG + CHECKSUM_BYTES
        if not length or behind > limit:
            plain = min(left, BLOCK_BYTES, limit - offset - 4) if length >= UNCOMPRESSED_FLAG else 0
            return Lz4Frame(start, end, offset, plain, left - plain)
        offset, left = behind, left - BLOCK_BYTES
    return Lz4Frame(start, end, offset)


def _write(source: Path, target: Path) -> None:
    # Only nodes have lz4, and only this kind of restore needs it.
    import lz4.frame

    with source.open("rb") as image, target.open("wb") as disk:
        for piece in _pieces(image):
            image.seek(piece.start)
            disk.seek(piece.start)
            blocks = image.read(piece.whole - piece.start)
            # Without the size, a truncated frame would yield only the first buffer of data.
            data = lz4.frame.LZ4FrameDecompressor().decompress(blocks, piece.end - piece.start)
            disk.write(data)
            image.seek(piece.whole + 4)
            disk.write(image.read(piece.plain))
        disk.truncate(measure_disk(source))


if __name__ == "__main__":
    _write(Path(sys.argv[1]), Path(sys.argv[2]))
