"""Small operations on files, as library calls for plans."""

from __future__ import annotations

import ctypes
import os
import re
import struct
from pathlib import Path

from agent.core.files import open_private
from agent.core.library_call import LibraryCall

# Python has neither renameat2(2) nor statx(2).
_libc = ctypes.CDLL(None, use_errno=True)
AT_FDCWD, AT_SYMLINK_NOFOLLOW, RENAME_NOREPLACE = -100, 0x100, 1
STATX_INO, STATX_BTIME = 0x100, 0x800
# The fields stx_mask, stx_ino and stx_btime.tv_sec of struct statx.
STATX = struct.Struct("=I28xQ40xq168x")


def delete_files(*paths: str | Path, missing_ok: bool = True) -> LibraryCall:
    """Delete files, but no directories."""

    def delete() -> None:
        for path in paths:
            Path(path).unlink(missing_ok=missing_ok)

    return LibraryCall(("rm", *(["--force"] if missing_ok else []), *paths), delete)


def flush_files(*paths: str | Path) -> LibraryCall:
    """Write files or directories to their disks."""

    def flush() -> None:
        for path in paths:
            descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)

    return LibraryCall(("sync", *paths), flush)


def delete_empty_directory(path: Path) -> LibraryCall:
    """Delete a directory, unless it has entries."""
    return LibraryCall(("rmdir", path), path.rmdir)


def create_directory(path: Path, mode: int) -> LibraryCall:
    """Create a new directory with exactly this mode."""

    def create() -> None:
        path.mkdir(mode)
        path.chmod(mode)

    return LibraryCall(("mkdir", f"--mode={mode:04o}", path), create)


def provide_directory(path: Path, mode: int) -> LibraryCall:
    """Create a directory and its parents, unless they exist. The umask limits the mode."""
    argv = ("mkdir", "--parents", f"--mode={mode:04o}", path)
    return LibraryCall(argv, lambda: path.mkdir(mode, parents=True, exist_ok=True))


def change_owner(path: Path, user: int, group: int) -> LibraryCall:
    """Give a file or directory to a user and group."""
    return LibraryCall(("chown", f"{user}:{group}", path), lambda: os.chown(path, user, group))


def create_private_file(path: Path) -> LibraryCall:
    """Create an empty file that only its owner can open. An existing one is deleted first."""

    def create() -> None:
        path.unlink(missing_ok=True)
        with open(path, "xb", opener=open_private) as file:
            os.fchmod(file.fileno(), 0o600)

    return LibraryCall(("install", "--mode=0600", "/dev/null", path), create)


def rename_without_replacing(old: str | Path, new: str | Path) -> LibraryCall:
    """Rename a file in one step, unless the new name exists. NFS refuses this system call."""

    def rename() -> None:
        names = (AT_FDCWD, os.fsencode(old), AT_FDCWD, os.fsencode(new))
        _check(_libc.renameat2(*names, RENAME_NOREPLACE), new)

    return LibraryCall(("mv", "--update=none-fail", "--no-target-directory", old, new), rename)


def query_status(path: str | Path, pattern: str) -> LibraryCall:
    """Print a file's %n (name), %i (inode) and %W (time of creation), without following a link."""

    def query() -> str:
        found, flags = ctypes.create_string_buffer(STATX.size), AT_SYMLINK_NOFOLLOW
        _check(
            _libc.statx(AT_FDCWD, os.fsencode(path), flags, STATX_INO | STATX_BTIME, found), path
        )
        known, inode, created = STATX.unpack(found.raw)
        values = {"%n": path, "%i": inode, "%W": created if known & STATX_BTIME else 0}
        return re.sub("%.", lambda each: str(values[each[0]]), pattern) + "\n"

    return LibraryCall(("stat", f"--format={pattern}", path), query)


def _check(result: int, path: str | Path) -> None:
    if result:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), os.fspath(path))
