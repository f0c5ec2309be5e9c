"""Stores the results of replication runs without causing a scheduler run each time.

The CIB has every fact that decides where a guest may start: that a replica exists, its source, and
the error of its last run. A success after a success is a volatile update, which is also stored on
the target, because the target needs the replica's time after the source has failed.
"""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster import volatile_records
from agent.cluster.store.backend import RecordStore
from agent.ownership.replication_records import (
    ReplicationOutcome,
    parse_replication_outcomes,
    select_outcome_record,
)

# After a restart of both source and target, the recorded time is at most this much too early.
CHECKPOINT_SECONDS = 86400


def is_routine_outcome(stored: ReplicationOutcome | None, new: ReplicationOutcome) -> bool:
    """Return whether the result in the CIB is still good enough if the new one is lost."""
    return (
        stored is not None
        and stored.source == new.source
        and not (stored.error or new.error)
        and 0 <= new.time - stored.time < CHECKPOINT_SECONDS
    )


def save_outcome(store: RecordStore, key: str, node: str, outcome: ReplicationOutcome) -> None:
    """Record this node's result for one target. Raises SlipwayError."""
    record, texts = select_outcome_record(key, node), store.texts()
    stored = record.read(texts)
    if outcome.error and outcome == stored:
        return
    if not (
        is_routine_outcome(stored, outcome)
        and volatile_records.write_update(record, outcome, texts, outcome.source, node)
    ):
        record.write(store, outcome)


def read_latest_outcome(texts: Mapping[str, str], key: str, node: str) -> ReplicationOutcome | None:
    """Return the latest result for one target, given a snapshot of the records."""
    return select_outcome_record(key, node).read(apply_latest_outcome(texts, key, node))


def apply_latest_outcome(texts: Mapping[str, str], key: str, node: str) -> dict[str, str]:
    """Return a snapshot of the records that has the latest result for one target."""
    stored = select_outcome_record(key, node).read(texts)
    return volatile_records.apply_updates(texts, [stored.source] if stored else [])


def apply_all_latest_outcomes(texts: Mapping[str, str]) -> dict[str, str]:
    """Return a snapshot of the records that has the latest result for every target."""
    sources = {outcome.source for outcome in parse_replication_outcomes(texts).values()}
    return volatile_records.apply_updates(texts, sorted(sources))
