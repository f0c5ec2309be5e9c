"""Writes this member's copies of definitions."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.files import list_written_files, write_atomically
from agent.core.lock import file_lock
from agent.ownership import query
from agent.ownership.archive import ARCHIVE_DIR, archive_definition
from agent.ownership.keys import OwnershipClaim, definition_copy_path, hash_definition, parse_claim
from agent.ownership.sealing import DefinitionCipher

LOCK = Path("/run/slipway/copies.lock")
# The new definitions of HA-managed guests, from before their claim is written until their copy is.
STAGED_DIR = Path("/var/lib/slipway/staged-definitions")
STAGING_LOCK = Path("/run/slipway/staged-definitions.lock")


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


@contextmanager
def stage_definition(key: str, text: str) -> Iterator[None]:
    """Keep a definition while the block writes it to the claim and the copy. Raises OSError."""
    with file_lock(STAGING_LOCK):
        STAGED_DIR.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(STAGED_DIR / key, text)
        try:
            yield
        finally:
            (STAGED_DIR / key).unlink()


def finish_staged_changes(keys: Collection[str] | None, cluster: ClusterSnapshot) -> bool:
    """Wait for changes of these guests or of all, and complete those that a crash has interrupted.

    Returns whether there were any. The owner would otherwise publish its older copy again.
    """
    staged = [x for x in list_written_files(STAGED_DIR) if keys is None or x.name in keys]
    for path in staged:
        with file_lock(STAGING_LOCK), suppress(FileNotFoundError):
            cluster.refresh()
            text, claim = path.read_text(), parse_claim(cluster.texts(), path.name)
            if claim and claim.digests == (hash_definition(text),):
                write_copy(definition_copy_path(path.name), text)
            path.unlink()
    return bool(staged)
