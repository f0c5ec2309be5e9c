"""What is in the way of an upgrade, and what a person is told to do."""

from __future__ import annotations

import pytest

from agent.core.errors import SlipwayError
from agent.lifecycle.maintenance.model import DrainPlan, DrainPlanRow, MaintenanceRecord
from agent.lifecycle.upgrade import checks
from agent.lifecycle.upgrade.checks import FailedCheck
from agent.monitoring.health.model import HealthReport, MemoryHealth
from agent.monitoring.overview.model import NodeReport, Overview, Problem, ReportSection

GIB = 1 << 30


def names(found: object) -> list[tuple[str, str]]:
    return [(each.name, each.node) for each in found]  # type: ignore[attr-defined]


def test_all_members_are_there_and_take_guests() -> None:
    found = checks.check_members({"a", "b", "c"}, {"a", "c"}, {"c": MaintenanceRecord("empty", 1)})
    assert names(found) == [("members", "b"), ("members", "c")]


@pytest.mark.parametrize(
    ("nodes", "may_fail", "fails"), [(3, 1, False), (3, 0, True), (1, 0, False)]
)
def test_the_others_keep_their_quorum(nodes: int, may_fail: int, fails: bool) -> None:
    state = ReportSection(value={"quorum": {"nodes": nodes, "may_fail": may_fail}})
    found = Overview(node="a", cluster=NodeReport(parts={"cluster": state}), nodes={})
    assert names(checks.check_quorum(found)) == [("members", "")] * fails


def test_each_guest_has_somewhere_to_go() -> None:
    rows = (
        DrainPlanRow(kind="machine", name="web", fate="moves", node="b"),
        DrainPlanRow(
            kind="machine", name="card", fate="cannot move", why="b: a card", todo="rule card stop"
        ),
        DrainPlanRow(kind="container", name="mail", fate="is shut down"),
    )
    (found,) = checks.check_guests_can_be_drained(DrainPlan(node="a", takers=("b",), rows=rows))
    assert "card cannot leave a: b: a card" in found.what and found.todo == "rule card stop"


@pytest.mark.parametrize(
    ("offers", "bound", "fails"),
    [(("x", "x"), ("web",), False), (("x", "y"), (), False), (("x", "y"), ("web",), True)],
)
def test_processors(offers: tuple[str, ...], bound: tuple[str, ...], fails: bool) -> None:
    assert bool(list(checks.check_processors(offers, bound))) is fails


def test_the_others_have_room_for_each_nodes_guests() -> None:
    def health(free: int, size: int) -> HealthReport:
        return HealthReport(memory=MemoryHealth(available=free * GIB, size=size * GIB))

    full = {"a": health(2, 16), "b": health(5, 16), "c": health(5, 8)}
    assert names(checks.check_memory(full)) == [("memory", "a"), ("memory", "b")]
    assert not list(checks.check_memory({"a": health(1, 64)}))


def test_data_without_a_second_copy_waits() -> None:
    problems = (
        Problem(level="danger", what="degraded", name="a/pool/rpool", node="a"),
        Problem(level="warning", what="old", name="replica/web/b", node="a"),
        Problem(level="warning", what="hot", name="a/disk/sda", node="a"),
        Problem(level="info", what="copying", name="a/pool/tank", node="a"),
    )
    found = Overview(node="a", cluster=NodeReport(), nodes={}, problems=problems)
    assert [each.what for each in checks.check_pool_and_replica_health(found)] == [
        "degraded",
        "old",
    ]


def test_a_person_may_accept_a_check_by_its_name() -> None:
    failed = [
        FailedCheck(name="space", what="full", todo="apt clean"),
        FailedCheck(name="memory", what="low"),
    ]
    with pytest.raises(SlipwayError, match="(?s)full.*low.*--accept memory --accept space"):
        checks.require_checks_accepted(failed, ())
    with pytest.raises(SlipwayError, match="low"):
        checks.require_checks_accepted(failed, ("space",))
    checks.require_checks_accepted(failed, ("space", "memory"))
