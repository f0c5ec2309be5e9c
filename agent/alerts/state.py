"""Stores active alerts and silences.

A cluster keeps them in the CIB, so that the next notifier repeats nothing. A standalone node, or
one without quorum, keeps them in files.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol, TypeVar

from pydantic import TypeAdapter, ValidationError

from agent.alerts.model import ActiveAlert, AlertState
from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.cluster.view import has_quorum
from agent.core.files import write_atomically
from agent.core.lock import file_lock

STATE_DIR = Path("/var/lib/slipway/alerts")
ACTIVE_ALERTS_RECORD, SILENCES_RECORD = "alerts-known", "alerts-silences"
_KNOWN = TypeAdapter(dict[str, ActiveAlert])
_SILENCES = TypeAdapter(dict[str, float])
T = TypeVar("T")
log = logging.getLogger(__name__)


class AlertStore(Protocol):
    """A key-value store of strings, such as the CIB."""

    def texts(self) -> dict[str, str]:
        """Return all records by name."""

    def replace(self, name: str, text: str) -> None:
        """Create or overwrite a record."""


@dataclass(frozen=True)
class FileAlertStore:
    """The record store of a node that sends its own notifications."""

    folder: Path = STATE_DIR

    def texts(self) -> dict[str, str]:
        """Return all records by name."""
        paths = [self.folder / name for name in (ACTIVE_ALERTS_RECORD, SILENCES_RECORD)]
        return {path.name: path.read_text(errors="replace") for path in paths if path.exists()}

    def replace(self, name: str, text: str) -> None:
        """Create or overwrite a record. Raises OSError."""
        write_atomically(self.folder / name, text)

    def compare_and_swap(self, name: str, expected: str | None, text: str) -> bool:
        """Write a record only if it still has the expected value. Raises OSError."""
        with file_lock(self.folder / "lock"):
            if matches := self.texts().get(name) == expected:
                self.replace(name, text)
        return matches

    def clear(self) -> None:
        """Delete the records of active alerts and silences."""
        for name in (ACTIVE_ALERTS_RECORD, SILENCES_RECORD):
            (self.folder / name).unlink(missing_ok=True)


def select_store() -> Cib | FileAlertStore:
    """Return the CIB if this node has quorum, and otherwise its files. Raises SlipwayError."""
    return Cib() if local_daemons.is_cluster_configured() and has_quorum() else FileAlertStore()


def require_writable_store() -> Cib | FileAlertStore:
    """Return the store for a user's change.

    Raises:
        NoQuorumError: The node has no quorum, so the cluster would revert the change.
    """
    target = select_store()
    if isinstance(target, FileAlertStore) and local_daemons.is_cluster_configured():
        raise NoQuorumError
    return target


def parse_alert_state(texts: Mapping[str, str]) -> AlertState:
    """Parse the alert state. A damaged record counts as empty, so alerts are repeated, not lost."""
    return AlertState(
        known=_parse(_KNOWN, texts, ACTIVE_ALERTS_RECORD),
        silences=_parse(_SILENCES, texts, SILENCES_RECORD),
    )


def _parse(kind: TypeAdapter[dict[str, T]], texts: Mapping[str, str], name: str) -> dict[str, T]:
    try:
        return kind.validate_json(texts.get(name, "{}"))
    except ValidationError:
        log.warning("the record %s is damaged, and is ignored", name)
        return {}


def set_silence(place: Cib | FileAlertStore, name: str, end: float | None, now: float) -> None:
    """Set a silence, or remove it if `end` is None. Expired silences are removed as well.

    Raises SlipwayError, OSError.
    """
    while True:
        texts = place.texts()
        silences = {**parse_alert_state(texts).silences, name: end or now}
        text = json.dumps({key: until for key, until in silences.items() if until > now})
        if place.compare_and_swap(SILENCES_RECORD, texts.get(SILENCES_RECORD), text):
            return


def save_alert_state(place: AlertStore, before: AlertState, after: AlertState) -> None:
    """Write only the changed records, because every CIB write is replicated to all members.

    Raises SlipwayError, OSError.
    """
    if after.known != before.known:
        place.replace(ACTIVE_ALERTS_RECORD, _KNOWN.dump_json(dict(after.known)).decode())
    if after.silences != before.silences:
        place.replace(SILENCES_RECORD, json.dumps(dict(after.silences)))


def merge_alert_state(ours: AlertState, cluster: AlertState) -> AlertState:
    """Add the alerts that this node sent while it was isolated to the cluster's alert state."""
    return cluster.model_copy(update={"known": {**ours.known, **cluster.known}})
