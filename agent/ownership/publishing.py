"""Publishes the change of single guests to the cluster."""

from __future__ import annotations

from collections.abc import Iterable

from agent.cluster.snapshot import ClusterSnapshot
from agent.ownership.sync import synchronize


def publish(keys: Iterable[str], cluster: ClusterSnapshot) -> None:
    """Bring the copy, claim and HA marker of these guests into line, normally with one write.

    The snapshot must include the caller's own changes of HA resources, and may otherwise be old.
    Afterwards, its records include what was written. Raises SlipwayError, OSError, and
    TransientError without quorum.
    """
    synchronize(frozenset(keys), cluster)
