"""Keeps the cost of a change small in a section that has an entry for each guest. Pure.

Each entry has its own record, and the history and an unconfirmed change store only differences, as
JSON merge patches (RFC 7386). A small section stays one record.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from typing import Any

from agent.cluster.store.records import Transaction
from agent.configuration.model import StoredSection
from agent.configuration.records import ENTRIES, SECTIONS

LARGE_BYTES = 2 << 10


def is_large(value: Any) -> bool:
    """Return whether copies of a value would displace other revisions from the history."""
    return len(SECTIONS.codec.format(StoredSection(value=value))) > LARGE_BYTES


def compute_digest(value: Any) -> str:
    """Identify a value, whatever the order of its keys."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:16]


def make_patch(source: Any, goal: Any) -> Any:
    """Return the difference that turns one value into another."""
    if not (isinstance(source, dict) and isinstance(goal, dict)):
        return goal
    changed = (key for key in source | goal if source.get(key) != goal.get(key))
    return {key: make_patch(source.get(key), goal.get(key)) for key in changed}


def apply_patch(source: Any, patch: Any) -> Any:
    """Return a value with a difference applied."""
    if not (isinstance(source, dict) and isinstance(patch, dict)):
        return patch
    merged = source | {key: apply_patch(source.get(key), each) for key, each in patch.items()}
    return {key: each for key, each in merged.items() if each is not None}


def split_section(
    name: str, whole: StoredSection
) -> tuple[StoredSection, dict[str, StoredSection]]:
    """Return a section's record, and the entries of its `table` by the keys of their records."""
    if not whole.table:
        return whole, {}
    rest = dict(whole.value)
    entries = {
        f"{name}-{compute_digest(key)}": StoredSection(value={key: each})
        for key, each in rest.pop(whole.table, {}).items()
    }
    fallback = make_patch(whole.value, whole.fallback)
    changes = {"value": rest, "fallback": fallback, "digest": compute_digest(whole.value)}
    return whole.model_copy(update=changes), entries


def replace_entries(
    transaction: Transaction,
    name: str,
    entries: Mapping[str, StoredSection],
    texts: Mapping[str, str],
) -> None:
    """Write the entries that differ from a snapshot's, and delete the section's others."""
    for key in set(_list_keys(name, texts)).difference(entries):
        transaction.delete(ENTRIES[key])
    for key, entry in entries.items():
        if ENTRIES[key].read(texts) != entry:
            transaction.write(ENTRIES[key], entry)


def read_whole(name: str, texts: Mapping[str, str]) -> StoredSection | None:
    """Return a section as if it were one record; None if any part is missing or damaged."""
    stored = SECTIONS[name].read(texts)
    if not stored or not stored.table:
        return stored
    parts = filter(None, (ENTRIES[key].read(texts) for key in _list_keys(name, texts)))
    entries = {key: each for part in parts for key, each in part.value.items()}
    value = stored.value | ({stored.table: dict(sorted(entries.items()))} if entries else {})
    if compute_digest(value) != stored.digest:
        return None
    fallback = apply_patch(value, stored.fallback)
    return StoredSection(value=value, deadline=stored.deadline, fallback=fallback)


def _list_keys(name: str, texts: Mapping[str, str]) -> list[str]:
    return [key for key in ENTRIES.list_keys(texts) if key.rpartition("-")[0] == name]
