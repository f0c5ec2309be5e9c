"""Adds the settings that a node had before an upgrade or a join to the configuration."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any, TypeVar

from agent.cluster.names import local_node_name
from agent.cluster.store.records import Transaction
from agent.configuration import paths
from agent.configuration.commit import MAX_ATTEMPTS, Update, commit_updates, conflict_error
from agent.configuration.document import format_document
from agent.configuration.initial import INITIAL
from agent.configuration.model import Section
from agent.configuration.records import HISTORY, ORIGINS, SECTIONS
from agent.configuration.secrets.references import resolve_references
from agent.configuration.store import (
    Snapshot,
    decode_section,
    open_local_store,
    read_local_origin,
    read_snapshot,
)
from agent.configuration.values import dump_value, parse_value
from agent.core.files import write_atomically

T = TypeVar("T")


def read_with_own_settings(section: Section[T], snapshot: Snapshot) -> T:
    """Return the value that a section has after this node's take-over. Raises SlipwayError."""
    value = snapshot.read(section)
    if not snapshot.needs_take_over(section):
        return value
    is_initial = read_local_origin(section, snapshot) == INITIAL
    is_shared = snapshot.cluster and SECTIONS[section.name].exists(snapshot.texts)
    # The local copy of a feature's records may be older than the node's own files.
    is_founder = snapshot.cluster and snapshot.cluster.is_founder and not section.records
    if value == section.default and not is_shared and (is_initial or is_founder):
        value = decode_section(section, snapshot.local)
    if section.take_over:
        value = section.take_over(value, local_node_name())
    return parse_value(section, dump_value(section, value))


def take_over_sections(sections: Collection[Section[Any]], snapshot: Snapshot) -> Snapshot:
    """Commit this node's own settings once, and return a snapshot that has them.

    The caller holds the node's lock. Raises SlipwayError or OSError.
    """
    for _ in range(MAX_ATTEMPTS):
        pending = [each for each in sections if snapshot.needs_take_over(each)]
        if not pending:
            return snapshot
        updates = [
            Update(each, snapshot.read(each), read_with_own_settings(each, snapshot))
            for each in pending
        ]
        changed = [each for each in updates if each.old != each.new]
        summary = f"take over the settings of {local_node_name()}"
        if changed and not commit_updates(snapshot, changed, summary):
            snapshot = read_snapshot(snapshot.store, for_change=True)
            continue
        if first := [each for each in pending if not snapshot.is_taken_over(each)]:
            _record_origin(first, snapshot)
        if changed:
            return read_snapshot(snapshot.store, for_change=True)
        return Snapshot(snapshot.cluster, snapshot.texts, open_local_store().texts())
    raise conflict_error()


def _record_origin(sections: Collection[Section[Any]], snapshot: Snapshot) -> None:
    transaction = Transaction()
    origins = ORIGINS.read(snapshot.local) or {}
    transaction.write(ORIGINS, origins | {each.origin_key: snapshot.origin for each in sections})
    if snapshot.cluster:
        for each in sections:
            if stored := SECTIONS[each.name].read(snapshot.local):
                text = format_document({each.name: resolve_references(stored.value)})
                write_atomically(paths.STATE / "before-join" / f"{each.name}.toml", text)
        for key in HISTORY.list_keys(snapshot.local):
            transaction.delete(HISTORY[key])
    transaction.commit(open_local_store())
