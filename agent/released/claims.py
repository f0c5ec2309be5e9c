"""The names of guests' records, as 0.1.0 and 0.2.0 published them."""

from __future__ import annotations

import re
from collections.abc import Iterable

from agent.cluster.store.registry import COPY_REQUESTS, GUEST_CLAIMS
from agent.definitions.mixed_versions import select_legacy_claim

CLAIM, WANTED = GUEST_CLAIMS.prefix, COPY_REQUESTS.prefix


def claim_name(key: str, generation: int) -> str:
    """Return the name of the record that holds this generation of a guest's legacy claim."""
    return select_legacy_claim(key, generation).name


def claim_names(texts: Iterable[str], key: str, below: int | None = None) -> tuple[str, ...]:
    """Return the names of a guest's claim records; with `below`, only of earlier generations."""
    form = re.compile(rf"{re.escape(CLAIM + key)}(?:__([0-9]+))?")
    matches = (match for name in texts if (match := form.fullmatch(name)))
    return tuple(each[0] for each in matches if below is None or int(each[1] or below) < below)
