"""The settings that belong to a guest's identity, and may not be attached to its name now.

They are stored before a guest is renamed, replaced or deleted, so an interruption loses none.
"""

from __future__ import annotations

import hashlib
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Literal

from agent.cluster import local_daemons
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import Record
from agent.cluster.store.registry import KEPT_SETTINGS
from agent.core.errors import CommandFailed, CommandTimeout
from agent.core.model import LenientModel
from agent.ownership.identity import GuestId

FOLDER = Path("/var/lib/slipway/kept-settings")
# The oldest records are deleted beyond these limits.
MAX_RECORDS, MAX_TOTAL_BYTES = 100, 200_000


class Kept(LenientModel):
    """A guest's settings, by the names of their handlers.

    Attributes:
        keys: The guest's keys that may still have settings, or that it gets when it is replaced.
        time: When they were stored, in seconds since 1970; 0 if they are its pool's defaults.
    """

    version: Literal[1] = 1
    identity: str
    keys: tuple[str, ...] = ()
    time: int = 0
    settings: dict[str, Any] = {}


RECORDS = KEPT_SETTINGS.with_codec(Kept.model_validate_json, Kept.model_dump_json)


def read_kept(guest: GuestId, cluster: ClusterSnapshot) -> Kept | None:
    """Return a guest's record; None also while Pacemaker is down."""
    with suppress(CommandFailed, CommandTimeout):
        return _select_record(guest).read(_open_store(cluster).texts())
    return None


def list_kept(cluster: ClusterSnapshot) -> list[Kept]:
    """Return all records. Raises SlipwayError or OSError."""
    return list(RECORDS.read_all(_open_store(cluster).texts()).values())


def make_record(guest: GuestId, settings: dict[str, Any], *keys: str) -> Kept:
    """Return a record of this moment."""
    return Kept(identity=guest.identity, keys=keys, time=int(time.time()), settings=settings)


def save(guest: GuestId, record: Kept, cluster: ClusterSnapshot) -> None:
    """Store a guest's record, or delete it if it is empty. Raises SlipwayError or OSError."""
    if record.settings:
        _select_record(guest).write(_open_store(cluster), record)
    else:
        forget(guest, cluster)


def forget(guest: GuestId, cluster: ClusterSnapshot) -> None:
    """Delete a guest's record. Raises SlipwayError or OSError."""
    if read_kept(guest, cluster):
        _select_record(guest).delete(_open_store(cluster))


def delete_oldest(cluster: ClusterSnapshot) -> None:
    """Enforce the limits. Raises SlipwayError or OSError."""
    store, size = _open_store(cluster), 0
    texts = store.texts()
    records = RECORDS.read_all(texts)
    for index, name in enumerate(sorted(records, key=lambda x: -records[x].time)):
        size += len(RECORDS.codec.format(records[name]))
        if index >= MAX_RECORDS or (index and size > MAX_TOTAL_BYTES):
            RECORDS[name].delete_if_unchanged(store, texts)


def _select_record(guest: GuestId) -> Record[Kept]:
    return RECORDS[hashlib.sha256((guest.identity or guest.key).encode()).hexdigest()[:32]]


def _open_store(cluster: ClusterSnapshot) -> RecordStore:
    return cluster if local_daemons.is_cluster_configured() else LocalRecordStore(FOLDER)
