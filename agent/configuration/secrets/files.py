"""This node's copies of the secrets. A secret never changes; a new value gets a new ID."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from agent.configuration import paths
from agent.core.files import list_written_files, write_atomically

ID_PATTERN = r"^[0-9a-f]{32}$"
# A secret arrives before the change that refers to it is committed.
UNUSED_SECONDS = 3600


def read_secrets(ids: Iterable[str]) -> dict[str, str]:
    """Return those of the secrets that this node has. Raises OSError."""
    found = (_folder() / each for each in ids)
    return {path.name: path.read_bytes().decode() for path in found if path.exists()}


def save_secrets(values: Mapping[str, str]) -> None:
    """Save the secrets that this node does not have yet. Raises OSError."""
    for secret_id, value in values.items():
        paths.STATE.mkdir(parents=True, exist_ok=True)
        _folder().mkdir(mode=0o700, exist_ok=True)
        if not (_folder() / secret_id).exists():
            write_atomically(_folder() / secret_id, value)


def delete_unused_secrets(used: Collection[str]) -> None:
    """Delete the secrets that are neither used nor new. Raises OSError."""
    for path in list_written_files(_folder()):
        if path.name not in used and path.stat().st_mtime < time.time() - UNUSED_SECONDS:
            path.unlink()


def _folder() -> Path:
    return paths.STATE / "secrets"
