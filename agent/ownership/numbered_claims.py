"""The numbered format of claims: a record `guest-KEY__GENERATION` with the text `OWNER:DIGESTS`.

The highest generation is valid. Such a record is a guest's only claim, or the mirror of a record
`guest-KEY` that is marked as mirrored. The format is never written: the next write of a claim
deletes the guest's numbered records.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from agent.cluster.store.records import Record
from agent.cluster.store.registry import GUEST_CLAIMS

_NUMBERED_NAME = re.compile(r"(.+)__([0-9]+)")


def select_numbered_claim(key: str, generation: int) -> Record[str]:
    """Return the record of a numbered claim. No key contains two consecutive underscores."""
    return GUEST_CLAIMS[f"{key}__{generation}"]


def list_numbered_generations(texts: Mapping[str, str]) -> dict[str, list[int]]:
    """Return the generations of the numbered claims, by guest key."""
    found: dict[str, list[int]] = {}
    for name in GUEST_CLAIMS.list_keys(texts):
        if match := _NUMBERED_NAME.fullmatch(name):
            found.setdefault(match[1], []).append(int(match[2]))
    return found
