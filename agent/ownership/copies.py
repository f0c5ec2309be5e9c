"""Writes this member's copies of definitions."""

from __future__ import annotations

from pathlib import Path

from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.ownership import query
from agent.ownership.archive import ARCHIVE_DIR, archive_definition
from agent.ownership.keys import OwnershipClaim, definition_copy_path
from agent.ownership.sealing import DefinitionCipher

LOCK = Path("/run/slipway/copies.lock")


def write_copy(path: Path, text: str, earlier: Path = ARCHIVE_DIR) -> None:
    """Replace a copy, and archive the previous one in `earlier`. Raises OSError."""
    archive_definition(path, earlier)
    write_atomically(path, text)


def refresh_copy(
    key: str, claim: OwnershipClaim, outdated: str | None, cipher: DefinitionCipher
) -> bool:
    """Write a copy from its claim. Return False if the claim has no readable definition.

    Args:
        outdated: The digest that the copy had before the claim was read. A copy that has changed
            since may be newer than the claim, and stays.
    """
    text = cipher.open(key, claim)
    if text is None:
        return False
    with file_lock(LOCK):
        if query.read_copy_digest(key) == outdated:
            write_copy(definition_copy_path(key), text)
    return True
