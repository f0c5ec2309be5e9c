"""Stores active alerts and silences.

A cluster keeps them in the CIB, so that the next notifier repeats nothing. A standalone node, or
one without quorum, keeps them in files.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

from pydantic import TypeAdapter

from agent.cluster import local_daemons
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.cluster.view import has_quorum
from agent.monitoring.alerts.model import ActiveAlert, AlertState

STATE_DIR = Path("/var/lib/slipway/alerts")
_KNOWN = TypeAdapter(dict[str, ActiveAlert])
ACTIVE_ALERTS = registry.ACTIVE_ALERTS.with_codec(
    _KNOWN.validate_json, lambda known: _KNOWN.dump_json(known).decode()
)
SILENCES = registry.ALERT_SILENCES.with_codec(
    TypeAdapter(dict[str, float]).validate_json, json.dumps
)


def open_local_store() -> LocalRecordStore:
    """Return the store of a node that sends its own notifications."""
    return LocalRecordStore(STATE_DIR)


def select_store(cluster: RecordStore) -> RecordStore:
    """Return `cluster` if this node has quorum, and otherwise its files. Raises SlipwayError."""
    return cluster if local_daemons.is_cluster_configured() and has_quorum() else open_local_store()


def require_writable_store() -> RecordStore:
    """Return the store for a user's change.

    Raises:
        NoQuorumError: The node has no quorum, so the cluster would revert the change.
    """
    target = select_store(Cib())
    if isinstance(target, LocalRecordStore) and local_daemons.is_cluster_configured():
        raise NoQuorumError
    return target


def parse_alert_state(texts: Mapping[str, str]) -> AlertState:
    """Parse the alert state. A damaged record counts as empty, so alerts are repeated, not lost."""
    return AlertState(known=ACTIVE_ALERTS.read(texts) or {}, silences=SILENCES.read(texts) or {})


def set_silence(place: RecordStore, name: str, end: float | None, now: float) -> None:
    """Set a silence, or remove it if `end` is None. Expired silences are removed as well.

    Raises SlipwayError, OSError.
    """

    def change(before: dict[str, float] | None) -> dict[str, float]:
        silences = {**(before or {}), name: end or now}
        return {key: until for key, until in silences.items() if until > now}

    SILENCES.update(place, change)


def save_alert_state(place: RecordStore, before: AlertState, after: AlertState) -> None:
    """Write only the changed records, because every CIB write is replicated to all members.

    Raises SlipwayError, OSError.
    """
    if after.known != before.known:
        ACTIVE_ALERTS.write(place, dict(after.known))
    if after.silences != before.silences:
        SILENCES.write(place, dict(after.silences))


def delete_alert_state(place: RecordStore) -> None:
    """Delete the records of active alerts and silences. Raises SlipwayError, OSError."""
    ACTIVE_ALERTS.delete(place)
    SILENCES.delete(place)


def merge_alert_state(ours: AlertState, cluster: AlertState) -> AlertState:
    """Add the alerts that this node sent while it was isolated to the cluster's alert state."""
    return cluster.model_copy(update={"known": {**ours.known, **cluster.known}})
