"""A user's command waits while another member holds the membership lock."""

from types import SimpleNamespace

from agent.cluster import operations
from agent.core.operation import Request
from tests.unit.agent.cluster.held_lock import WAITING, events

__all__ = ["events"]


def test_the_authority_is_renewed_after_another_member_has_released_the_lock(monkeypatch, events):
    state = SimpleNamespace(name="lab", quorum=SimpleNamespace(quorate=True))
    monkeypatch.setattr(operations, "local_node_name", lambda: "node1")
    monkeypatch.setattr(operations.status, "read_cluster", lambda *_: (state, None))
    monkeypatch.setattr(operations.renewal, "replace_authority", lambda *_: events.append("new"))
    operations.renew_authority(Request())
    assert events == [WAITING, "new"]
