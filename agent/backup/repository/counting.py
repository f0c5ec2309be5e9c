"""Counts the files of a snapshot. The result is cached by the ID of the snapshot's tree, which is
a digest of its contents.
"""

from __future__ import annotations

import re
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from agent.backup.repository import restic as restic_module
from agent.backup.repository.restic import Restic, parse_messages
from agent.core.files import write_atomically

UNUSED_SECONDS = 90 * 86400


@dataclass(frozen=True)
class Contents:
    """The number and the total size of a snapshot's regular files."""

    files: int
    size_bytes: int


def count_contents(restic: Restic, snapshot: str) -> Contents:
    """Read a snapshot's directories. Raises SlipwayError."""
    files = size = 0

    def receive(line: str) -> None:
        nonlocal files, size
        for node in parse_messages(line):
            if node.get("type") == "file":
                files, size = files + 1, size + node.get("size", 0)

    restic.run("ls", "--json", "--no-lock", snapshot, on_line=receive)
    return Contents(files, size)


def remember(tree: str, contents: Contents) -> None:
    """Cache a tree's contents. A full disk only makes the next count necessary."""
    with suppress(OSError, ValueError):
        restic_module.CACHE_DIR.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(_get_path(tree), f"{contents.files} {contents.size_bytes}")
    # About one call in 256 clears the cache of the trees that have not been listed for months.
    if tree.startswith("00"):
        _delete_unused()


def recall(tree: str) -> Contents | None:
    """Return a tree's cached contents, if this node has them."""
    try:
        path = _get_path(tree)
        files, size = map(int, path.read_text().split())
    except (OSError, ValueError):
        return None
    with suppress(OSError):
        if time.time() - path.stat().st_mtime > UNUSED_SECONDS / 2:
            path.touch()
    return Contents(files, size)


def _delete_unused() -> None:
    for path in _get_folder().glob("*"):
        with suppress(OSError):
            if time.time() - path.stat().st_mtime > UNUSED_SECONDS:
                path.unlink()


def _get_folder() -> Path:
    return restic_module.CACHE_DIR / "counted-trees"


def _get_path(tree: str) -> Path:
    if not re.fullmatch(r"[0-9a-f]{64}", tree):
        raise ValueError(tree)
    return _get_folder() / tree
