"""A read-only FUSE file system that presents disks and streams as files, without storing them.

Every file gives its true bytes, so a reader that skips nothing is slower, but never wrong. A thread
of this process serves the file system; only other programs may use it.
"""

from __future__ import annotations

import errno
import os
import stat
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any

import pyfuse3
import trio
from pyfuse3 import FileHandleT, FileNameT, InodeT, ModeT, ReaddirToken

from agent.backup.transfer.layout import (
    SEGMENT_BYTES,
    SEGMENTS_PER_FOLDER,
    measure_segment,
    name_segment,
)
from agent.backup.transfer.mounts import make_mount_point
from agent.backup.transfer.segments import SegmentedDisk
from agent.core.errors import ErrorCode, SlipwayError

# An inode's number consists of its top-level entry, one of these kinds, and an index. It is the
# same in each backup, so restic does not store an unchanged directory again.
TOP, FOLDER, SEGMENT = range(3)
CACHE_SECONDS = 86400
STOP_SECONDS = 10


@dataclass(frozen=True)
class File:
    """A file. `read` takes an offset and a length. A stream has the size 0, and ends with b"".

    With `is_nested`, `read` runs a program that uses other files of the same view.
    """

    size: int
    read: Callable[[int, int], bytes | memoryview]
    is_nested: bool = False

    @classmethod
    def of(cls, content: bytes | bytearray) -> File:
        """Return a file with this content."""
        return cls(len(content), lambda start, length: memoryview(content)[start : start + length])


class View(pyfuse3.Operations):
    """The file system. A disk becomes a directory of segments.

    Attributes:
        errors: Why reads have failed.
        read_bytes: How much was read from disks.
    """

    def __init__(
        self,
        entries: Mapping[str, File | SegmentedDisk],
        stamp: int,
        *,
        owner: int = 0,
        confirm: Callable[[], None] | None = None,
    ) -> None:
        """`stamp` is the time of the plain files.

        `confirm` raises SlipwayError if the disks no longer show the backup's instant, which fails
        a file. It runs after the last read of a segment, whichever that is: when the last plain
        file is opened, and again for each segment after that.
        """
        super().__init__()
        self.errors: list[SlipwayError | OSError] = []
        self.read_bytes = 0
        self.owner = owner
        self._names, self._entries = list(entries), list(entries.values())
        self._stamp, self._confirm = stamp, confirm
        plain = (name for name, each in entries.items() if isinstance(each, File))
        self._last_file, self._is_ending = entries.get(max(plain, default="")), False
        self._open: dict[int, File] = {}
        self._handles = count(1)

    def add_file(self, name: str, file: File) -> None:
        """Add a file to the top directory, also while it is mounted."""
        self._entries.append(file)
        self._names.append(name)

    def _split(self, inode: int) -> tuple[File | SegmentedDisk | None, int, int]:
        top = inode >> 40
        return self._entries[top - 1] if top else None, inode >> 36 & 15, inode & (1 << 36) - 1

    def _list(self, inode: int, start: int = 0) -> Iterator[tuple[int, str, int]]:
        """Yield the position, name and inode of a directory's entries, from a position on."""
        (entry, kind, index), base = self._split(inode), inode >> 40 << 40
        if not isinstance(entry, SegmentedDisk):
            yield from ((x, self._names[x], x + 1 << 40) for x in range(start, len(self._names)))
        elif kind == TOP:
            for first in range(start * SEGMENTS_PER_FOLDER, len(entry.stamps), SEGMENTS_PER_FOLDER):
                if any(entry.stamps[first : first + SEGMENTS_PER_FOLDER]):
                    number = first // SEGMENTS_PER_FOLDER
                    yield number, name_segment(first)[0], base | FOLDER << 36 | number
        else:
            first = index * SEGMENTS_PER_FOLDER
            for each in range(max(first, start), len(entry.stamps))[:SEGMENTS_PER_FOLDER]:
                if entry.stamps[each] and each < first + SEGMENTS_PER_FOLDER:
                    yield each, name_segment(each)[1], base | SEGMENT << 36 | each

    def _describe(self, inode: int) -> Any:
        (entry, kind, index), found = self._split(inode), pyfuse3.EntryAttributes()
        found.st_ino, found.st_uid = InodeT(inode), self.owner
        found.st_mode = ModeT(stat.S_IFREG | 0o600)
        found.entry_timeout = found.attr_timeout = CACHE_SECONDS
        if isinstance(entry, File):
            found.st_size, found.st_mtime_ns = entry.size, self._stamp
        elif entry and kind == SEGMENT:
            found.st_size = measure_segment(entry.export.size, index)
            found.st_mtime_ns = entry.stamps[index]
        else:
            found.st_mode = ModeT(stat.S_IFDIR | 0o700)
        return found

    @contextmanager
    def _reporting(self) -> Iterator[None]:
        try:
            yield
        except (SlipwayError, OSError) as error:
            self.errors[1:] = [error]
            raise pyfuse3.FUSEError(errno.EIO) from None

    async def getattr(self, inode: int, _context: object = None) -> Any:
        return self._describe(inode)

    async def lookup(self, parent: int, name: bytes, _context: object = None) -> Any:
        start = int(name) if parent != pyfuse3.ROOT_INODE and name.isdigit() else 0
        for _, own, inode in self._list(parent, start):
            if os.fsencode(own) == name:
                return self._describe(inode)
        raise pyfuse3.FUSEError(errno.ENOENT)

    async def opendir(self, inode: int, _context: object) -> FileHandleT:
        return FileHandleT(inode)

    async def readdir(self, handle: int, start: int, token: ReaddirToken) -> None:
        for place, name, inode in self._list(handle, start):
            if not pyfuse3.readdir_reply(
                token, FileNameT(os.fsencode(name)), self._describe(inode), place + 1
            ):
                return

    async def releasedir(self, _handle: int) -> None:
        pass

    async def open(self, inode: int, _flags: int, _context: object) -> Any:
        entry, _, index = self._split(inode)
        self._is_ending |= entry is self._last_file
        with self._reporting():
            if isinstance(entry, SegmentedDisk):
                length = measure_segment(entry.export.size, index)
                entry = File.of(entry.export.read(index * SEGMENT_BYTES, length))
                self.read_bytes += length
            if self._confirm and self._is_ending:
                self._confirm()
        if entry is None:
            raise pyfuse3.FUSEError(errno.EISDIR)
        self._open[handle := next(self._handles)] = entry
        return pyfuse3.FileInfo(fh=FileHandleT(handle), direct_io=True)

    async def read(self, handle: int, offset: int, length: int) -> bytes | memoryview:
        with self._reporting():
            file = self._open[handle]
            if file.is_nested:
                return await trio.to_thread.run_sync(file.read, offset, length)
            return file.read(offset, length)

    async def release(self, handle: int) -> None:
        del self._open[handle]


@contextmanager
def mount_view(view: View) -> Iterator[Path]:
    """Mount the file system for root and its owner, and yield its path. Raises SlipwayError."""
    is_over = threading.Event()

    async def serve() -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(pyfuse3.main)
            await trio.to_thread.run_sync(is_over.wait, abandon_on_cancel=True)
            nursery.cancel_scope.cancel()

    def serve_and_unmount() -> None:
        try:
            trio.run(serve)
        finally:
            pyfuse3.close()

    with make_mount_point(view.owner) as path:
        options = {"ro", "fsname=slipway-backup", "default_permissions"}
        try:
            pyfuse3.init(view, str(path), options | ({"allow_other"} if view.owner else set()))
        except RuntimeError as error:
            raise SlipwayError(
                f"a FUSE file system cannot be mounted: {error}",
                hint="Run: modprobe fuse",
                code=ErrorCode.UNAVAILABLE,
            ) from None
        thread = threading.Thread(target=serve_and_unmount, daemon=True)
        thread.start()
        try:
            yield path
        finally:
            is_over.set()
            # A read may hang on a dead storage server.
            thread.join(STOP_SECONDS)
