"""Plans the transaction that commits a revision."""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster.store.records import Transaction
from agent.configuration.model import Revision, StoredSection
from agent.configuration.records import HEAD, HISTORY, SECTIONS, read_history
from agent.core.errors import ErrorCode, SlipwayError

# Pacemaker copies the whole CIB for each change, so both limits are for the compressed records.
MAX_SECTION_BYTES = 128 << 10
MAX_HISTORY_BYTES = 128 << 10
MAX_REVISIONS = 50


def plan_revision(
    texts: Mapping[str, str], revision: Revision, sections: Mapping[str, StoredSection]
) -> Transaction:
    """Plan to write sections, and to drop the oldest revisions. Raises SlipwayError."""
    transaction = Transaction()
    transaction.require_unchanged(HEAD, texts)
    transaction.write(HEAD, revision.number)
    for name, stored in sections.items():
        if len(SECTIONS.codec.format(stored)) > MAX_SECTION_BYTES:
            raise SlipwayError(
                f"the section {name} would exceed {MAX_SECTION_BYTES >> 10} KiB after compression",
                code=ErrorCode.INVALID,
            )
        transaction.write(SECTIONS[name], stored)
    transaction.write(HISTORY[str(revision.number)], revision)
    kept, size = {str(revision.number)}, len(HISTORY.codec.format(revision))
    for each in reversed(read_history(texts)):
        size += len(HISTORY.codec.format(each))
        if size <= MAX_HISTORY_BYTES and len(kept) < MAX_REVISIONS:
            kept.add(str(each.number))
    for key in set(HISTORY.list_keys(texts)) - kept:
        transaction.delete(HISTORY[key])
    return transaction
