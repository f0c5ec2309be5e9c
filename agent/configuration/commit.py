"""Validates changed sections, and commits them as one revision."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from agent.cluster.names import local_node_name
from agent.configuration.document import format_difference
from agent.configuration.large_sections import compute_digest, is_large, make_patch
from agent.configuration.model import Revision, Section, StoredSection
from agent.configuration.plan import plan_revision
from agent.configuration.records import SECTIONS, read_history
from agent.configuration.secrets import files, transfer
from agent.configuration.secrets.references import make_references
from agent.configuration.store import Snapshot
from agent.configuration.values import dump_value
from agent.core.caller import current_caller
from agent.core.errors import ErrorCode, SlipwayError

MAX_ATTEMPTS = 20
MAX_SECRET_BYTES = 64 << 10


@dataclass(frozen=True)
class Update:
    """A section's old and new value, and the seconds within which it must be confirmed."""

    section: Section[Any]
    old: Any
    new: Any
    confirm_within: int = 0

    def describe(self) -> list[str]:
        """Return the lines of the difference."""
        old, new = (dump_value(self.section, each) for each in (self.old, self.new))
        return format_difference(self.section.name, old, new)


def commit_updates(snapshot: Snapshot, updates: Sequence[Update], summary: str) -> int | None:
    """Commit a revision and return its number, or None if the snapshot is out of date.

    Raises SlipwayError or OSError.
    """
    now, new_secrets, before, after = time.time(), dict[str, str](), {}, {}
    digests = {}
    for update in updates:
        section = update.section
        copy = SECTIONS[section.name].read(snapshot.texts)
        previous = copy and copy.value
        old, new = (
            make_references(dump_value(section, each), previous, new_secrets)
            for each in (update.old, update.new)
        )
        before[section.name] = old
        has_large_format = bool(section.table and (is_large(old) or is_large(new)))
        if has_large_format and is_large(old):
            before[section.name], digests[section.name] = make_patch(new, old), compute_digest(old)
        if update.confirm_within:
            deadline = now + update.confirm_within
            after[section.name] = StoredSection(value=new, deadline=deadline, fallback=old)
        else:
            after[section.name] = StoredSection(value=new)
        if has_large_format and snapshot.cluster and is_large(new):
            after[section.name] = after[section.name].model_copy(update={"table": section.table})
    numbers = (snapshot.revision, *(each.number for each in read_history(snapshot.texts)))
    revision = Revision(
        number=max(numbers) + 1,
        time=now,
        user=current_caller().name,
        node=local_node_name(),
        summary=summary,
        before=before,
        digests=digests,
    )
    # A standalone node's files can hold what its cluster will split.
    unsplit = [x.section.name for x in updates if x.section.table and not snapshot.cluster]
    transaction = plan_revision(snapshot.texts, revision, after, unsplit)
    for update in updates:
        if update.section.add_records:
            update.section.add_records(transaction, update.old, update.new)
        if snapshot.cluster and update.section.records:
            update.section.records.write(transaction, snapshot.texts, update.new)
        elif update.section.records and update.section.records.standalone:
            update.section.records.standalone.write(update.new)
    _store_secrets(snapshot, new_secrets)
    return revision.number if transaction.commit(snapshot.store) else None


def conflict_error(revision: int | None = None) -> SlipwayError:
    """Return the error for a change that another one has overtaken, given the newest revision."""
    newest = f" (revision {revision})" if revision else ""
    return SlipwayError(
        "the change was refused because another change of the configuration was committed first",
        hint=f"Check the other change{newest} with `slipway config history`, and apply yours to "
        "the current configuration.",
        code=ErrorCode.CONFLICT,
    )


def _store_secrets(snapshot: Snapshot, values: dict[str, str]) -> None:
    if any(len(each.encode()) > MAX_SECRET_BYTES for each in values.values()):
        raise SlipwayError(
            f"a secret is larger than {MAX_SECRET_BYTES >> 10} KiB", code=ErrorCode.INVALID
        )
    files.save_secrets(values)
    if values and snapshot.cluster:
        transfer.distribute_secrets(values)
