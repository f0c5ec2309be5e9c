"""What members that run 0.2.0 or 0.1.0 need. It can go when upgrades from 0.2.0 are unsupported.

Those releases read and write legacy claims: `guest-KEY__GENERATION` with the text `OWNER:DIGESTS`.
The highest generation is valid, and creating the next one is their compare-and-swap. They send
copies with csync2, and request them with `copies-NODE`.

A member counts as old until it has recorded that it can no longer be rolled back to such a release.
While there are old members, each claim is written together with a mirror in the legacy format.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path

from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import Record
from agent.cluster.store.registry import COPY_REQUESTS, DEFINITION_READERS, GUEST_CLAIMS
from agent.core.files import write_atomically
from agent.node.config import ROLLBACK_SNAPSHOT_MARKER

# The copies that this node has sent for absent owners since it booted, as KEY:DIGEST:NODE.
RELAYED_FILE = Path("/run/slipway/relayed-copies")
_LEGACY_NAME = re.compile(r"(.+)__([0-9]+)")


@dataclass(frozen=True)
class SendCopies:
    """Send this node's copies to others. Afterwards, `receipts` are added to RELAYED_FILE."""

    guests: tuple[str, ...]
    nodes: tuple[str, ...]
    receipts: tuple[str, ...] = ()


@dataclass(frozen=True)
class RequestCopies:
    """Request current copies from the members, or withdraw the request."""

    wanted: bool


def select_legacy_claim(key: str, generation: int) -> Record[str]:
    """Return the record of a legacy claim. No key contains two consecutive underscores."""
    return GUEST_CLAIMS[f"{key}__{generation}"]


def list_legacy_generations(texts: Mapping[str, str]) -> dict[str, list[int]]:
    """Return the generations of the legacy claims, by guest key."""
    found: dict[str, list[int]] = {}
    for name in GUEST_CLAIMS.list_keys(texts):
        if match := _LEGACY_NAME.fullmatch(name):
            found.setdefault(match[1], []).append(int(match[2]))
    return found


def parse_copy_requests(texts: Mapping[str, str]) -> frozenset[str]:
    """Return the members that have requested copies."""
    return frozenset(COPY_REQUESTS.list_keys(texts))


def read_receipts() -> frozenset[str]:
    """Return the entries of RELAYED_FILE."""
    return frozenset(RELAYED_FILE.read_text().split() if RELAYED_FILE.exists() else ())


def add_receipts(receipts: Collection[str]) -> None:
    """Add entries to RELAYED_FILE. Raises OSError."""
    if receipts:
        write_atomically(RELAYED_FILE, "\n".join(sorted(read_receipts().union(receipts))))


def find_old_members(texts: Mapping[str, str], members: Collection[str]) -> frozenset[str]:
    """Return the members that may run 0.2.0, now or after a rollback."""
    return frozenset(members) - set(DEFINITION_READERS.list_keys(texts))


def declare_upgraded(own: str, shared: RecordStore) -> bool:
    """Record that this member needs no legacy claims; False while it can still be rolled back."""
    if ROLLBACK_SNAPSHOT_MARKER.exists():
        return False
    DEFINITION_READERS[own].write(shared, True)
    return True
