"""Plans the transaction that commits a revision."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from agent.cluster.store.records import Transaction
from agent.configuration.large_sections import replace_entries, split_section
from agent.configuration.model import Revision, StoredSection
from agent.configuration.records import ENTRIES, HEAD, HISTORY, SECTIONS, read_history
from agent.core.errors import ErrorCode, SlipwayError

# Pacemaker copies the whole CIB for each change, so the limits are for the compressed records.
MAX_SECTION_BYTES = 128 << 10
MAX_ENTRIES_BYTES = 1 << 20
MAX_HISTORY_BYTES = 128 << 10
MAX_REVISIONS = 50


def plan_revision(
    texts: Mapping[str, str],
    revision: Revision,
    sections: Mapping[str, StoredSection],
    unsplit: Collection[str] = (),
) -> Transaction:
    """Plan to write sections, and to drop the oldest revisions. Raises SlipwayError.

    The sections in `unsplit` have the size limit of split ones.
    """
    transaction = Transaction()
    transaction.require_unchanged(HEAD, texts)
    transaction.write(HEAD, revision.number)
    for name, whole in sections.items():
        stored, entries = split_section(name, whole)
        # Many similar entries are far smaller if they are compressed together.
        if sum(len(ENTRIES.codec.format(each)) for each in entries.values()) > MAX_ENTRIES_BYTES:
            stored, entries = whole.model_copy(update={"table": ""}), {}
        limit = MAX_ENTRIES_BYTES if whole.table or name in unsplit else MAX_SECTION_BYTES
        if len(SECTIONS.codec.format(stored)) > limit:
            raise SlipwayError(
                f"the section {name} would exceed {limit >> 10} KiB after compression",
                code=ErrorCode.INVALID,
            )
        replace_entries(transaction, name, entries, texts)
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
