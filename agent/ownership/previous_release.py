"""What members that run 0.4.0 need from this one."""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import COPY_REQUESTS, DEFINITION_READERS


def announce_member(own: str, shared: RecordStore, texts: Mapping[str, str]) -> None:
    """Record that this member reads definitions from the store, and needs no copies sent to it.

    Without that, 0.4.0 mirrors its claims, keeps sending copies, and may migrate unencrypted.
    """
    if not DEFINITION_READERS[own].exists(texts):
        DEFINITION_READERS[own].write(shared, True)
    if COPY_REQUESTS[own].exists(texts):
        COPY_REQUESTS[own].delete(shared)
