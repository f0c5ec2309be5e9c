"""A user's command waits while another member holds the membership lock."""

from contextlib import ExitStack
from functools import partial
from types import SimpleNamespace

import pytest

from agent.cluster import join_tokens, membership_lock, operations
from agent.core.operation import Request
from agent.core.progress import listening
from agent.core.wait import Backoff
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.cluster.test_join_tokens import member

__all__ = ["member"]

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


def test_the_authority_is_renewed_after_another_member_has_released_the_lock(monkeypatch, events):
    state = SimpleNamespace(name="lab", quorum=SimpleNamespace(quorate=True))
    monkeypatch.setattr(operations, "local_node_name", lambda: "node1")
    monkeypatch.setattr(operations.status, "read_cluster", lambda _own: (state, None))
    monkeypatch.setattr(operations.renewal, "replace_authority", lambda *_: events.append("new"))
    operations.renew_authority(Request())
    assert events == [WAITING, "new"]


def test_a_token_closes_the_kit_after_the_lock_is_released(monkeypatch, member, events):
    monkeypatch.setattr(operations, "ClusterStateDir", lambda: member.folder)
    monkeypatch.setattr(operations, "Pcsd", lambda: member.pcsd)
    monkeypatch.setattr(join_tokens, "list_absent_nodes", lambda _texts: ("node3",))
    monkeypatch.setattr(join_tokens, "close_kit", lambda *_: events.append("closed"))
    operations.create_join_token(operations.CreateTokenRequest(seconds=600))
    assert events == [WAITING, "closed"]
    assert len(join_tokens.list_tokens(operations.Cib())) == 1
