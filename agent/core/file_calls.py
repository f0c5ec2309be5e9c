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
