"""Finds the parts of a guest's file that hold data.

A file system can give a file blocks without writing them, and then reads them as zeros. GRUB's
drivers for ext4, XFS and NTFS return the old contents of those blocks instead.
"""

from __future__ import annotations

import re
import stat
import struct
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from agent.core.errors import SlipwayError
from agent.core.process import Argument

# The offsets at which data starts and ends, in ascending order.
Ranges = list[tuple[int, int]]
EVERYTHING: Ranges = [(0, 1 << 63)]
MAX_LINKS = 40
EXT_EXTENTS_FLAG = 0x80000
NTFS_DATA, NTFS_END, NTFS_SECTOR_BYTES = 0x80, 0xFFFFFFFF, 512


class UnknownLayoutError(SlipwayError):
    """It cannot be determined which parts of a file hold data."""


@dataclass(frozen=True)
class UnixFileSystem(ABC):
    """A file system on `device`. `run` returns the output of a program without privileges."""

    device: Path
    run: Callable[..., str]

    def list_written(self, path: PurePosixPath) -> Ranges:
        """Return the parts of a file that hold data. Raises SlipwayError."""
        root, block_bytes = self._read_geometry()
        blocks = self._list_written_blocks(self._find_inode(root, path))
        if blocks is None:
            return EVERYTHING
        return sorted((first * block_bytes, end * block_bytes) for first, end in blocks)

    def _find_inode(self, root: int, path: PurePosixPath) -> int:
        """The tools follow no links, and do not accept every name as an argument."""
        inode, names, links = root, list(path.parts), 0
        while names and links <= MAX_LINKS:
            name = names.pop(0)
            found = root if name.startswith("/") else self._list(inode).get(name)
            if found is None:
                break
            if self._is_link(found):
                names[:0], links = PurePosixPath(self._read_link(found)).parts, links + 1
            elif not names:
                return found
            else:
                inode = found
        raise UnknownLayoutError("the file system's own tool does not find it")

    def _search(self, pattern: str, text: str) -> str:
        if found := re.search(pattern, text, re.MULTILINE):
            return found[1]
        raise UnknownLayoutError("the file system's own tool cannot read it")

    @abstractmethod
    def _read_geometry(self) -> tuple[int, int]:
        """Return the root directory's inode, and the size of a block."""

    @abstractmethod
    def _list(self, directory: int) -> dict[str, int]:
        """Return each entry's inode."""

    @abstractmethod
    def _is_link(self, inode: int) -> bool:
        """Return whether an inode is a symbolic link."""

    @abstractmethod
    def _read_link(self, inode: int) -> str:
        """Return the target of a symbolic link."""

    @abstractmethod
    def _list_written_blocks(self, inode: int) -> Ranges | None:
        """Return the file's blocks that hold data; None if it cannot have others."""


class Ext(UnixFileSystem):
    """ext2, ext3 or ext4, read with debugfs."""

    def _ask(self, request: str) -> str:
        # -c skips the allocation bitmaps, which are spread over the whole disk.
        return self.run("debugfs", "-c", "-R", request, self.device)

    def _read_geometry(self) -> tuple[int, int]:
        return 2, int(self._search(r"^Block size: +(\d+)", self._ask("stats -h")))

    def _list(self, directory: int) -> dict[str, int]:
        rows = re.findall(
            r"(?m)^/([1-9]\d*)/\d+/-?\d+/-?\d+/([^/]+)/", self._ask(f"ls -p <{directory}>")
        )
        return {name: int(inode) for inode, name in rows}

    def _is_link(self, inode: int) -> bool:
        return self._search(r"Type: (\w+)", self._ask(f"stat <{inode}>")) == "symlink"

    def _read_link(self, inode: int) -> str:
        short = re.search(r'(?m)^Fast link dest: "(.*)"$', self._ask(f"stat <{inode}>"))
        return short[1] if short else self._ask(f"cat <{inode}>")

    def _list_written_blocks(self, inode: int) -> Ranges | None:
        text = self._ask(f"stat <{inode}>")
        if not int(self._search(r"Flags: (0x[0-9a-f]+)", text), 16) & EXT_EXTENTS_FLAG:
            return None
        listed = self._search(r"^EXTENTS:\n(.*)", f"{text}\n")
        written = re.findall(r"\((\d+)(?:-(\d+))?\):", listed)
        return [(int(first), int(last or first) + 1) for first, last in written]


class Xfs(UnixFileSystem):
    """XFS, read with xfs_db."""

    def _ask(self, *requests: str) -> str:
        options: Iterable[Argument] = (word for each in requests for word in ("-c", each))
        return self.run("xfs_db", "-r", "-f", *options, self.device)

    def _read_geometry(self) -> tuple[int, int]:
        text = self._ask("sb 0", "print rootino blocksize")
        root, size = (self._search(rf"^{name} = (\d+)", text) for name in ("rootino", "blocksize"))
        return int(root), int(size)

    def _list(self, directory: int) -> dict[str, int]:
        row = r"(?m)^\d+ +(\d+) +\w+ +0x[0-9a-f]+ +\d+ (.+) \(good\)$"
        rows = re.findall(row, self._ask(f"inode {directory}", "ls"))
        return {name: int(inode) for inode, name in rows}

    def _is_link(self, inode: int) -> bool:
        # The directories of older file systems do not state their entries' types.
        mode = self._search(r"mode = (\d+)", self._ask(f"inode {inode}", "print core.mode"))
        return stat.S_ISLNK(int(mode, 8))

    def _read_link(self, inode: int) -> str:
        return self._search(r'^u3?\.symlink = "(.*)"$', self._ask(f"inode {inode}", "print"))

    def _list_written_blocks(self, inode: int) -> Ranges | None:
        text = self._ask(f"inode {inode}", "print core.nextents", "bmap -d")
        rows = re.findall(r"(?m)^data offset (\d+) .* count (\d+) flag (\d)$", text)
        if int(self._search(r"nextents = (\d+)", text)) != len(rows):
            raise UnknownLayoutError("the file system's own tool cannot read it")
        return [
            (int(x), int(x) + int(count)) for x, count, is_unwritten in rows if is_unwritten == "0"
        ]


def list_written_on_ntfs(table: Iterable[bytes], name: str, size: int) -> Ranges:
    """Return the part of a file of this name and size that holds data. Raises SlipwayError.

    `table` yields the content of $MFT. The size comes first, because the name may be a link's.
    """
    encoded, valid, named = name.encode("utf-16-le", "replace").lower(), set(), set()
    for record in _list_ntfs_records(table):
        lengths = {length for total, length in _parse_ntfs_streams(record) if total == size}
        valid |= lengths
        # A record that continues another one has no name.
        if lengths and (encoded in record.lower() or any(record[32:40])):
            named |= lengths
    if not valid:
        return EVERYTHING
    if len(valid) > 1 and len(valid := named) != 1:
        raise UnknownLayoutError("files of this name and size are written to different lengths")
    return [(0, valid.pop())]


def _list_ntfs_records(table: Iterable[bytes]) -> Iterator[bytearray]:
    rest, record_bytes = b"", 0
    for chunk in table:
        rest += chunk
        record_bytes = record_bytes or int.from_bytes(rest[28:32], "little")
        if record_bytes not in (1024, 2048, 4096):
            raise UnknownLayoutError("its master file table cannot be read")
        end = len(rest) - len(rest) % record_bytes
        for start in range(0, end, record_bytes):
            # Bit 0 of the flags marks a record that is in use.
            if rest.startswith(b"FILE", start) and rest[start + 22] & 1:
                yield _restore_sector_ends(bytearray(rest[start : start + record_bytes]))
        rest = rest[end:]


def _restore_sector_ends(record: bytearray) -> bytearray:
    """On disk, a check value replaces the last two bytes of each sector."""
    saved = int.from_bytes(record[4:6], "little")
    for index, end in enumerate(range(NTFS_SECTOR_BYTES, len(record) + 1, NTFS_SECTOR_BYTES), 1):
        record[end - 2 : end] = record[saved + 2 * index :][:2].ljust(2)
    return record


def _parse_ntfs_streams(record: bytearray) -> Iterator[tuple[int, int]]:
    """Yield the size and the valid data length of a file whose data is outside the table."""
    position = int.from_bytes(record[20:22], "little")
    while position + 64 <= len(record):
        kind, length, is_outside, name, first, size, valid = struct.unpack_from(
            "<IIBB6xQ24xQQ", record, position
        )
        if kind == NTFS_END or not length:
            return
        if kind == NTFS_DATA and is_outside and not name and not first:
            yield size, valid
        position += length
