"""Parses the CIB records that mark nodes as unavailable for guests.

`maintenance-NODE` exists from `slipway maintenance on` until `off`. `leaving-NODE` exists from a
node's shutdown until its next boot.
"""

from __future__ import annotations

from collections.abc import Mapping

MAINTENANCE_PREFIX, LEAVING_PREFIX = "maintenance-", "leaving-"


def parse_leaving_nodes(texts: Mapping[str, str]) -> dict[str, int]:
    """Return the nodes that are shutting down or shut down, each with the Unix time it began."""
    found = ((name, text) for name, text in texts.items() if name.startswith(LEAVING_PREFIX))
    return {name.removeprefix(LEAVING_PREFIX): int(text) for name, text in found if text.isdigit()}


def parse_unavailable_nodes(texts: Mapping[str, str]) -> frozenset[str]:
    """Return the nodes that are in maintenance or shutting down, given the CIB records."""
    prefixes = (MAINTENANCE_PREFIX, LEAVING_PREFIX)
    return frozenset(
        name.removeprefix(prefix)
        for name in texts
        for prefix in prefixes
        if name.startswith(prefix)
    )
