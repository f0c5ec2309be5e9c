"""Write a cluster kit into a directory, one file per node."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.files import write_atomically


def write_kit(folder: Path, files: Mapping[Path, str]) -> None:
    """Write all files or none. Each name is claimed first, so that no other kit is overwritten."""
    claimed: list[Path] = []
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for path in files:
            path.touch(mode=0o600, exist_ok=False)
            claimed.append(path)
        for path, text in files.items():
            write_atomically(path, text)
    except OSError as error:
        for path in claimed:
            path.unlink()
        if isinstance(error, FileExistsError):
            raise SlipwayError(
                "this file exists and is not overwritten: a new kit has new keys, and cannot join "
                "nodes that were installed from the old kit",
                where=error.filename,
                hint="Choose another --output folder, or delete the old kit. To add a node to a "
                "running cluster, run on a member: slipway token create",
            ) from None
        raise SlipwayError(
            f"the kit cannot be written: {error.strerror}", where=str(folder)
        ) from None
