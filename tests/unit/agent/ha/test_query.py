import pytest

from agent.cluster.pacemaker.crm_mon import PacemakerView
from agent.core.errors import ErrorCode, SlipwayError
from agent.ha import query


@pytest.mark.parametrize(
    ("view", "reason"),
    [
        (None, "Pacemaker does not answer"),
        (PacemakerView(False, "node1", (), (), ()), "in no cluster with quorum"),
    ],
)
def test_a_failed_query_is_not_reported_as_a_lost_quorum(monkeypatch, view, reason):
    monkeypatch.setattr(query.status, "read_cluster", lambda _own: (None, view))
    with pytest.raises(SlipwayError, match=reason) as refusal:
        query.require_quorate_cluster("node1")
    assert refusal.value.code == ErrorCode.NO_QUORUM
