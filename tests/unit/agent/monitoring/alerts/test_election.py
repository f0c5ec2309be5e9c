"""Who speaks, from what Pacemaker says."""

from __future__ import annotations

from dataclasses import replace

import pytest

from agent.cluster.pacemaker.crm_mon import PacemakerView, parse_status
from agent.monitoring.alerts.election import NotifierRole, choose_notifier_role
from tests.places import DATA

LOST = parse_status((DATA / "pacemaker/crm_mon.xml").read_text())
NODES = tuple(replace(node, online=True, pending=False) for node in LOST.nodes)
VIEW = replace(LOST, quorate=True, controller="node2", nodes=NODES)


def test_the_leader_speaks_and_nobody_else() -> None:
    said = {name: choose_notifier_role(name, VIEW, bool) for name in VIEW.online}
    assert {name for name, doing in said.items() if doing == "all"} == {"node2"}
    assert set(said.values()) == {"all", "other"}


@pytest.mark.parametrize(
    ("view", "quorate", "expected"),
    [(LOST, True, "wait"), (None, True, "wait"), (LOST, False, "own"), (None, False, "own")],
)
def test_without_quorum_each_speaks_for_itself(
    view: PacemakerView | None, quorate: bool, expected: NotifierRole
) -> None:
    assert choose_notifier_role("node1", view, lambda: quorate) == expected
