"""Archives replaced and deleted definitions for 30 days, in case they are still needed."""

from __future__ import annotations

import time
from pathlib import Path

from agent.core.files import write_atomically
from agent.guests.definitions.model import digest
from agent.node.clock import trusted

FOLDER = Path("/var/lib/slipway/earlier-definitions")
SECONDS = 30 * 24 * 3600


def set_aside(definition: Path, folder: Path = FOLDER) -> None:
    """Add the current content of a definition file to the archive. Raises OSError."""
    if definition.exists():
        text, stamp = definition.read_text(), time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        name = f"{definition.stem}.{stamp}-{digest(text)[:8]}{definition.suffix}"
        write_atomically(folder / name, text, mode=0o600)


def forget_old(folder: Path = FOLDER) -> None:
    """Delete archived files older than 30 days, if the clock is trusted. Raises OSError."""
    paths = [path for path in folder.glob("*.*.*") if time.time() - path.stat().st_mtime > SECONDS]
    if paths and trusted():
        for path in paths:
            path.unlink()
