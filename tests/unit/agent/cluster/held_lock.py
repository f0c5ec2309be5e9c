"""A membership lock that another member holds."""

from contextlib import ExitStack
from functools import partial

import pytest

from agent.cluster import join_tokens, membership_lock, operations
from agent.core.progress import listening
from agent.core.wait import Backoff
from tests.unit.agent.cluster.shared import Memory

WAITING = "slipway: waiting: another member is changing the cluster"


@pytest.fixture
def events(monkeypatch, tmp_path):
    """The messages of a command on node1. node2 holds the lock until the command's first pause."""
    shared, seen = Memory(), []
    own_lock = partial(membership_lock.lock_membership, file=tmp_path / "node1")
    for module in (operations, join_tokens):
        monkeypatch.setattr(module, "lock_membership", own_lock)
    monkeypatch.setattr(operations, "Cib", lambda: shared)
    with ExitStack() as held, listening(lambda message: seen.append(message.text)):
        held.enter_context(membership_lock.lock_membership(shared, "node2", file=tmp_path / "2"))
        retries = Backoff(first=0, longest=0, total=60, sleep=lambda _seconds: held.close())
        monkeypatch.setattr(membership_lock, "LOCK_RETRIES", retries)
        yield seen
