"""A user's command waits while another member holds the membership lock."""

from contextlib import ExitStack
from functools import partial
from types import SimpleNamespace

from agent.cluster import membership_lock, operations
from agent.core.operation import Request
from agent.core.progress import listening
from agent.core.wait import Backoff
from tests.unit.agent.cluster.shared import Memory


def test_the_authority_is_renewed_after_another_member_has_released_the_lock(monkeypatch, tmp_path):
    shared, events = Memory(), []
    state = SimpleNamespace(name="lab", quorum=SimpleNamespace(quorate=True))
    own_lock = partial(membership_lock.lock_membership, file=tmp_path / "node1")
    monkeypatch.setattr(operations, "lock_membership", own_lock)
    monkeypatch.setattr(operations, "Cib", lambda: shared)
    monkeypatch.setattr(operations, "local_node_name", lambda: "node1")
    monkeypatch.setattr(operations.status, "read_cluster", lambda _own: (state, None))
    monkeypatch.setattr(operations.renewal, "replace_authority", lambda *_: events.append("new"))
    with ExitStack() as held, listening(lambda message: events.append(message.text)):
        held.enter_context(membership_lock.lock_membership(shared, "node2", file=tmp_path / "2"))
        retries = Backoff(first=0, longest=0, total=60, sleep=lambda _seconds: held.close())
        monkeypatch.setattr(membership_lock, "LOCK_RETRIES", retries)
        operations.renew_authority(Request())
    assert events == ["slipway: waiting: another member is changing the cluster", "new"]
