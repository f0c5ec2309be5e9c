"""Small operations on files, as library calls for plans."""

from __future__ import annotations

import os
from pathlib import Path

from agent.core.library_call import LibraryCall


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


def change_owner(path: Path, user: int, group: int) -> LibraryCall:
    """Give a file or directory to a user and group."""
    return LibraryCall(("chown", f"{user}:{group}", path), lambda: os.chown(path, user, group))
