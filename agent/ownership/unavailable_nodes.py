"""Parses the CIB records that mark nodes as unavailable for guests.

`maintenance-NODE` exists from `slipway maintenance on` until `off`. `leaving-NODE` exists from a
node's shutdown until its next boot.
"""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster.store.registry import MAINTENANCE, SHUTDOWNS


def parse_leaving_nodes(texts: Mapping[str, str]) -> dict[str, int]:
    """Return the nodes that are shutting down or shut down, each with the Unix time it began."""
    return SHUTDOWNS.read_all(texts)


def parse_unavailable_nodes(texts: Mapping[str, str]) -> frozenset[str]:
    """Return the nodes that are in maintenance or shutting down, given the CIB records."""
    return frozenset((*MAINTENANCE.list_keys(texts), *SHUTDOWNS.list_keys(texts)))
