"""Notices changes of files and directories, also of those that do not exist yet."""

from __future__ import annotations

import ctypes
import os
import select
import struct
import threading
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

# IN_CLOSE_WRITE, IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE, IN_DELETE, IN_DELETE_SELF and IN_MOVE_SELF.
EVENTS = 0xFC8
IN_Q_OVERFLOW, IN_ONLYDIR = 0x4000, 0x1000000
HEADER = struct.Struct("iIII")
_libc = ctypes.CDLL(None, use_errno=True)


class PathWatcher:
    """Watches paths, and the entries of those that are directories, except hidden ones.

    It becomes readable for `select` when something may have changed.
    """

    def __init__(self, paths: Collection[Path]) -> None:
        self._paths, self._folders = paths, dict[int, set[Path]]()
        # Without an instance, which the kernel may refuse, nothing is noticed.
        instance = _libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        self._descriptor = instance if instance >= 0 else os.eventfd(0, os.EFD_NONBLOCK)
        self._add_watches()

    def fileno(self) -> int:
        """Return the file descriptor."""
        return int(self._descriptor)

    def close(self) -> None:
        """Stop watching. The kernel takes some milliseconds for that, which a thread spends."""
        threading.Thread(target=os.close, args=(self._descriptor,), daemon=True).start()

    def wait(self, seconds: float) -> set[Path]:
        """Wait at most this long for a change since the last call, and return `read_changes`."""
        poll = select.poll()
        poll.register(self._descriptor, select.POLLIN)
        poll.poll(seconds * 1000)
        return self.read_changes()

    def read_changes(self) -> set[Path]:
        """Return those of the paths that have changed since the last call. Does not wait."""
        changed = self.read_changed_entries()
        return changed.union(each.parent for each in changed).intersection(self._paths)

    def read_changed_entries(self) -> set[Path]:
        """Like `read_changes`, but return the entries of a directory if only they have changed."""
        touched = set(self._read_events())
        # A directory above a path has appeared or gone, or the path itself.
        moved = {path for path in self._paths if touched & {path, *path.parents}}
        if moved:
            self._add_watches()
        return moved | {x for x in touched if x.parent in self._paths and x.name[:1] != "."}

    def _add_watches(self) -> None:
        for path in self._paths:
            nearest = next(each for each in path.parents if each.is_dir())
            for folder in (nearest, path):
                arguments = (self._descriptor, os.fsencode(folder), EVENTS | IN_ONLYDIR)
                number = _libc.inotify_add_watch(*arguments)
                if number >= 0:
                    self._folders.setdefault(number, set()).add(folder)

    def _read_events(self) -> Iterator[Path]:
        with suppress(BlockingIOError):
            while data := os.read(self._descriptor, 1 << 16):
                offset = 0
                while offset < len(data):
                    number, mask, _, length = HEADER.unpack_from(data, offset)
                    offset += HEADER.size + length
                    name = os.fsdecode(data[offset - length : offset].rstrip(b"\0"))
                    yield from (folder / name for folder in self._folders.get(number, ()))
                    yield from [Path("/")] if mask & IN_Q_OVERFLOW else []
