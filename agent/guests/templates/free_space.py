"""Reserves disk space for a file before it is written."""

from __future__ import annotations

import os
from pathlib import Path

from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.guests.templates.catalogue import TemplateError
from agent.storage.space import measure_folder

# The free space that a node needs to keep running.
RESERVE_BYTES = 256 << 20
NO_SPACE_MESSAGE = "No space left on device"


class NoSpaceError(TemplateError):
    """The disk is too full, so trying another source would not help."""


def reserve_space(path: Path, have: int, size: int | None, reserve: int = RESERVE_BYTES) -> None:
    """Allocate the space that the file at `path` still needs. Raises NoSpaceError.

    The kernel reserves the blocks, so two downloads cannot count on the same space.

    Args:
        have: The bytes already written.
        size: The final size, if known.
        reserve: The bytes that must stay free.
    """
    missing = (size or have) - have
    status = os.statvfs(path.parent)
    free = status.f_bavail * status.f_frsize
    # The thin pool below a file system may have less space than the file system reports.
    if missing and (space := measure_folder(path.parent)):
        free, reserve = min(free, space.free), reserve and max(reserve, space.reserve)
    if status.f_blocks and missing + reserve > free:
        raise _no_room(path, missing, free)
    if missing:
        words = ["--keep-size", "--offset", str(have), "--length", str(missing)]
        try:
            run(["fallocate", *words, path])
        except CommandFailed as error:
            # ZFS cannot preallocate. Its free space was checked above.
            if NO_SPACE_MESSAGE in error.output:
                raise _no_room(path, missing, free) from error


def _no_room(path: Path, missing: int, free: int) -> NoSpaceError:
    return NoSpaceError(
        f"not enough disk space: {missing / 1e6:.1f} MB are needed, and "
        f"{free / 1e6:.1f} MB are free",
        where=str(path.parent),
        hint="free some space, for example with: slipway template delete NAME",
    )
