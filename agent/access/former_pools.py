"""When pools were deleted, so that a new pool of the same name does not get their backups."""

from __future__ import annotations

import time
from pathlib import Path

from agent.access.model import AccessConfig
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker import cib
from agent.cluster.store.records import Transaction
from agent.cluster.store.registry import FORMER_POOLS
from agent.configuration.store import open_local_store
from agent.core.file_cache import cached_until_changed


def record_deletions(transaction: Transaction, old: AccessConfig, new: AccessConfig) -> None:
    """Add a record for each pool that a change deletes."""
    for name in old.pools.keys() - new.pools.keys():
        transaction.write(FORMER_POOLS[name], int(time.time()))


def read_deletion_time(pool: str) -> int:
    """Return when a pool of this name was last deleted, or 0. Raises SlipwayError or OSError."""
    found = _read_deletions(open_local_store().folder, cib.SAVED)
    return max(each.get(pool, 0) for each in found)


@cached_until_changed
def _read_deletions(own: Path, saved: Path) -> list[dict[str, int]]:
    """A node's own records have the deletions from when it was standalone."""
    shared = cib.read_saved_records() if saved.exists() else {}
    return [FORMER_POOLS.read_all(texts) for texts in (LocalRecordStore(own).texts(), shared)]
