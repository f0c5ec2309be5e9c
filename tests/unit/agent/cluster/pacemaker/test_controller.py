"""Writes that give way to a failover."""

from datetime import datetime
from types import SimpleNamespace

import pytest

from agent.cluster.pacemaker import controller
from tests.places import DATA

FENCED = datetime.fromisoformat("2026-01-02 03:04:05Z").timestamp()


@pytest.mark.parametrize("age, unread", [(10, 0), (controller.FAILOVER_SECONDS + 10, 2)])
def test_only_the_work_after_a_recent_fencing_is_waited_for(monkeypatch, age, unread):
    states = ["S_TRANSITION_ENGINE", "S_IDLE"]
    history = SimpleNamespace(stdout=(DATA / "cluster/crm_mon.xml").read_text())
    monkeypatch.setattr(controller, "run", lambda *_, **__: history)
    monkeypatch.setattr(controller, "find_designated", lambda: "node1")
    monkeypatch.setattr(controller, "read_state", lambda _node: states.pop(0))
    monkeypatch.setattr(controller, "time", SimpleNamespace(time=lambda: FENCED + age))
    controller.wait_for_failover()
    assert len(states) == unread
