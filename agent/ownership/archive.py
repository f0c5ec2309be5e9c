"""Archives replaced and deleted definitions for 30 days, in case they are still needed."""

from __future__ import annotations

import time
from pathlib import Path

from agent.core.files import write_atomically
from agent.node.clock import is_clock_trusted
from agent.ownership.keys import hash_definition

ARCHIVE_DIR = Path("/var/lib/slipway/earlier-definitions")
RETENTION_SECONDS = 30 * 24 * 3600


def archive_definition(definition: Path, folder: Path = ARCHIVE_DIR) -> None:
    """Add the current content of a definition file to the archive. Raises OSError."""
    if definition.exists():
        text, stamp = definition.read_text(), time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        name = f"{definition.stem}.{stamp}-{hash_definition(text)[:8]}{definition.suffix}"
        write_atomically(folder / name, text)


def delete_expired_definitions(folder: Path = ARCHIVE_DIR) -> None:
    """Delete archived files older than 30 days, if the clock is trusted. Raises OSError."""
    paths = [
        path
        for path in folder.glob("*.*.*")
        if time.time() - path.stat().st_mtime > RETENTION_SECONDS
    ]
    if paths and is_clock_trusted():
        for path in paths:
            path.unlink()
