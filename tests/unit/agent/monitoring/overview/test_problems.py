"""What is wrong, from what the commands print."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from agent.cluster.pacemaker.corosync_conf import NO_CLUSTER
from agent.cluster.pacemaker.crm_mon import FencingEvent, PacemakerView, find_recently_fenced
from agent.core.obstacle import ProblemWithRemedy
from agent.lifecycle.first_boot.journal import StepJournal
from agent.lifecycle.first_boot.plan import StepProgress
from agent.lifecycle.first_boot.report import build_status
from agent.lifecycle.first_boot.status import NOT_STARTED, AgentStatus
from agent.monitoring.overview.model import NodeReport, Overview, ReportSection
from agent.monitoring.overview.problems import find_problems, is_standalone
from tests.unit.agent.monitoring.overview.world import (
    about_cluster,
    cluster,
    job,
    node,
    overview,
    storage,
)


def said(found: Overview) -> list[tuple[str, str]]:
    return [(problem.level, problem.what) for problem in find_problems(found)]


def test_a_healthy_cluster_has_no_problems() -> None:
    assert said(overview()) == []


def test_every_problem_has_a_name_of_its_own() -> None:
    """Other values of the same problem leave it its name."""

    def all_at_once(used: int, age: float) -> Overview:
        state = cluster()
        state["members"][1]["state"] = "offline"
        state["members"][2]["lost_links"] = [0, 1]
        state["quorum"].update(online=2, may_fail=0)
        state.update(ha=False, why_off="fencing is off", advice=["use a quorum device"])
        row = {"guest": "web", "kind": "machine", "schedules": ["nightly"], "error": ""}
        full = storage(used) | {"metadata_bytes": 100, "metadata_used_bytes": used}
        node3 = node(
            storages={"storages": [full, {**full, "name": "fast"}]},
            status={"stage": "failed", "unmet": ["no disk"], "clock": "not synchronized"},
            backups={"guests": [row | {"late": True, "age": age}]},
        )
        failed = {"name": "web", "kind": "machine", "state": "failed"}
        replicas = {"jobs": [job(1000 + age), job(age, "no space") | {"target": "node3"}]}
        about = about_cluster(state, ha={"guests": [failed]}, replicas=replicas)
        return overview(node3=node3).model_copy(update={"cluster": about})

    first, later = find_problems(all_at_once(86, 900)), find_problems(all_at_once(94, 7200))
    names = [problem.name for problem in first]
    assert len(names) == 16 and all(names) and len(set(names)) == len(names)
    assert names == [problem.name for problem in later]
    assert [one.what for one in first] != [one.what for one in later]


def test_a_node_that_is_off_is_named_once_with_what_to_do() -> None:
    state = cluster()
    state["members"][1]["state"] = "offline"
    state["quorum"].update(online=2, may_fail=0)
    found = overview(state, node2=NodeReport(error="does not respond"))
    assert said(found) == [
        ("danger", "node2 is offline"),
        ("warning", "no redundancy: one more node failure will lose quorum"),
    ]
    assert "slipway cluster remove node2" in find_problems(found)[0].todo


def test_a_node_in_maintenance_may_be_off() -> None:
    state = cluster()
    state["members"][1]["state"] = "offline"
    found = overview(state, node2=NodeReport(error="does not respond"))
    empty = {"state": "empty", "since": 0, "stay": False, "why": ""}
    stuck = {**empty, "why": "machine db cannot move"}
    nodes = ReportSection(value={"nodes": {"node2": empty, "node3": stuck}, "away": {}})
    found = found.model_copy(
        update={"cluster": NodeReport(parts={**found.cluster.parts, "maintenance": nodes})}
    )
    assert said(found) == [
        ("warning", "node3 cannot be drained: machine db cannot move"),
        ("info", "node2 is offline for maintenance"),
        ("info", "node2 is in maintenance mode"),
    ]


def test_a_node_that_restarts_is_no_news_until_it_takes_too_long() -> None:
    state = cluster()
    state["members"][1]["state"] = "offline"
    state["quorum"].update(online=2, may_fail=0)
    found = overview(state, node2=NodeReport(error="does not respond"))
    late = {
        "replicas": ReportSection(value={"jobs": [job(age=600, error="node2 does not respond")]})
    }

    def after(seconds: int) -> list[tuple[str, str]]:
        nodes = ReportSection(value={"nodes": {}, "away": {}, "leaving": {"node2": seconds}})
        parts = {**found.cluster.parts, **late, "maintenance": nodes}
        return said(found.model_copy(update={"cluster": NodeReport(parts=parts)}))

    assert after(1799) == [
        ("info", "no redundancy: one more node failure will lose quorum"),
        ("info", "node2 is rebooting"),
    ]
    assert after(1800) == [
        ("danger", "node2 was shut down or rebooted and has not rejoined"),
        ("warning", "no redundancy: one more node failure will lose quorum"),
    ]


def test_a_node_whose_pacemaker_was_stopped() -> None:
    state = cluster()
    state["members"][1]["state"] = "offline"
    (problem,) = find_problems(overview(state))
    assert (problem.level, problem.what) == ("danger", "node2 is offline")
    assert "on node2: systemctl start pacemaker" in problem.todo


def test_a_link_that_is_lost_while_another_carries_on() -> None:
    state = cluster()
    state["members"][2]["lost_links"] = [1]
    said_of_it = "node3 is unreachable on link 1 (its addresses: 192.0.2.3, 198.51.100.3)"
    assert said(overview(state)) == [("warning", said_of_it)]


def test_a_node_that_was_fenced_is_told_for_a_day() -> None:
    event = FencingEvent("node3", "reboot", "success", "2026-01-02 03:04:05.678901Z")
    view = PacemakerView(True, "node1", (), (), (event,))
    fenced = datetime(2026, 1, 2, 3, 4, 6, tzinfo=UTC)
    found = [find_recently_fenced(view, fenced + timedelta(hours=hours)) for hours in (0, 23, 24)]
    assert found == [("node3",), ("node3",), ()]
    state = cluster() | {"fenced": ["node3"]}
    said_of_it = "node3 was fenced in the last 24 hours"
    assert said(overview(state)) == [("warning", said_of_it)]


def test_a_node_that_takes_part_and_does_not_answer() -> None:
    found = overview(node3=NodeReport(error="does not respond"))
    assert said(found) == [("warning", "node3 does not respond")]


def test_without_quorum_the_missing_nodes_are_named() -> None:
    state = cluster()
    for member in state["members"][1:]:
        member["state"] = "offline"
    state["quorum"].update(quorate=False, online=1, may_fail=0)
    state.update(ha=False, why_off="the cluster has no quorum, node2, node3 is missing")
    first = find_problems(overview(state))[0]
    assert first.what == "the cluster has no quorum: 1 of 3 nodes are online"
    assert first.todo == "boot node2, node3"


def test_why_ha_is_off_and_how_it_is_switched_on() -> None:
    state = cluster()
    off = {"what": "fencing is off", "todo": "slipway ha enable"}
    state.update(ha=False, why_off="fencing is off - slipway ha enable", obstacle=off)
    (problem,) = find_problems(overview(state))
    assert problem.what == "HA is disabled: fencing is off"
    assert problem.todo == "slipway ha enable"


def test_a_node_that_belongs_to_no_cluster_is_no_problem() -> None:
    obstacle = ProblemWithRemedy(what=NO_CLUSTER, todo="join one with: slipway join TOKEN")
    part = ReportSection(error="this node belongs to no cluster\n  join one", obstacle=obstacle)
    about = NodeReport(parts={"cluster": part, "ha": part, "guests": part})
    assert is_standalone(about) and not is_standalone(about_cluster())
    found = Overview(node="node1", alone=True, cluster=about, nodes={"node1": node()})
    assert said(found) == []


@pytest.mark.parametrize(
    ("part", "value", "level", "words"),
    [
        ("storages", {"storages": [storage(85)]}, "warning", "local is 85% full"),
        ("storages", {"storages": [storage(96)]}, "danger", "local is 96% full"),
        (
            "storages",
            {"storages": [storage(5) | {"metadata_bytes": 100, "metadata_used_bytes": 96}]},
            "danger",
            "local: the metadata of its thin pool is 96% full",
        ),
        ("storages", {"storages": [storage(in_use=False)]}, "warning", "is not connected"),
        (
            "status",
            {"stage": "ready", "unmet": [], "clock": "not synchronized"},
            "warning",
            "the clock is not synchronized",
        ),
    ],
)
def test_what_a_node_says_of_itself(part: str, value: Any, level: str, words: str) -> None:
    ((found, what),) = said(overview(node2=node(**{part: value})))
    assert found == level
    assert words in what


def test_what_an_agent_waits_for_and_what_it_goes_on_with(tmp_path: Path) -> None:
    no_disk = ProblemWithRemedy(what="no disk", todo="slipway disk replace")
    steps = {
        "network": StepProgress("done", "a note"),
        "time": StepProgress("failed", "chrony.service is inactive"),
        "storage": StepProgress("waiting", str(no_disk), retry_at=None, obstacle=no_disk),
        "cluster": StepProgress(),
        "services": StepProgress("in progress"),
    }
    status = build_status(steps, StepJournal(tmp_path / "journal.json")).model_dump(mode="json")
    found = find_problems(overview(node2=node(status=status)))
    assert [(one.level, one.what, one.todo) for one in found] == [
        ("danger", "node2: storage: no disk", "slipway disk replace"),
        ("warning", "node2: time: chrony.service is inactive", ""),
        ("info", "node2: services: in progress", ""),
    ]


def test_an_agent_that_has_not_run() -> None:
    status = NOT_STARTED.model_dump(mode="json")
    ((level, what),) = said(overview(node2=node(status=status)))
    assert (level, what) == ("warning", f"node2: {NOT_STARTED.unmet[0]}")


def test_an_agent_that_cannot_begin() -> None:
    damaged = ProblemWithRemedy(what="the configuration is damaged", todo="mend it")
    status = AgentStatus(stage="failed", ready=False, unmet=(str(damaged),), obstacle=damaged)
    (problem,) = find_problems(overview(node2=node(status=status.model_dump(mode="json"))))
    assert problem.level == "danger"
    assert (problem.what, problem.todo) == ("node2: the configuration is damaged", "mend it")


@pytest.mark.parametrize(
    ("row", "expected"),
    [
        (job(120), []),
        (job(None), []),
        (job(121), [("warning", "replication of web to node2 is overdue")]),
        (job(601), [("danger", "replication of web to node2 is overdue")]),
        (job(error="no space"), [("danger", "replication of web to node2: no space")]),
    ],
)
def test_a_replica_may_miss_one_turn(row: Any, expected: list[tuple[str, str]]) -> None:
    about = about_cluster(replicas={"jobs": [row]})
    assert said(overview().model_copy(update={"cluster": about})) == expected


def test_a_guest_that_started_from_a_replica_is_told_with_its_age() -> None:
    newer = {"guest": "web", "node": "node2", "started": "", "lost": 660, "kept": []}
    for kept, todo in (([], "boot it"), (["tank/web.returned-1"], "zfs destroy -r")):
        about = about_cluster(replicas={"jobs": [], "newer": [newer | {"kept": kept}]})
        (problem,) = find_problems(overview().model_copy(update={"cluster": about}))
        assert problem.what == "web has started from a replica that was 0:11:00 old"
        assert problem.node == "node2" and todo in problem.todo
        assert all(name in problem.todo for name in kept)


def test_a_guest_without_a_fresh_backup_is_a_problem() -> None:
    row = {"guest": "web", "kind": "machine", "schedules": ["nightly"], "age": 9, "error": ""}
    fresh, old = row | {"late": False}, row | {"late": True, "age": 259200}
    bare = row | {"late": False, "schedules": [], "guest": "mail"}
    older = old | {"guest": "db", "very_late": True}
    rows = {"backups": {"guests": [fresh, old, bare, older]}}
    assert said(overview(node2=node(**rows))) == [
        ("danger", "VM db has no recent backup: the latest is 3 days, 0:00:00 old"),
        ("warning", "node2: no backup schedule includes mail"),
        ("warning", "VM web has no recent backup: the latest is 3 days, 0:00:00 old"),
    ]


def test_the_saved_settings_of_one_member_suffice_but_no_failure_is_hidden() -> None:
    def report(**changes: object) -> NodeReport:
        row = {"job": "nightly", "target": "vault", "possible": True, "age": None, "late": True}
        return node(coverage={"settings": [row | {"failure": "", "error": ""} | changes]})

    fresh = report(age=60, late=False)
    assert said(overview(node1=report(), node2=report())) == [
        ("warning", "the settings have no recent backup: none exists")
    ]
    assert said(overview(node1=report(), node2=fresh)) == []
    assert said(overview(node1=report(failure="no space"), node2=fresh)) == [
        ("warning", "node1 could not save the settings to vault: no space")
    ]


def test_a_part_that_fails_is_named_and_the_rest_is_there() -> None:
    obstacle = ProblemWithRemedy(what="libvirt failed", todo="journalctl -b")
    broken = node().parts | {
        "storages": ReportSection(error="libvirt failed\n  journalctl -b", obstacle=obstacle)
    }
    (problem,) = find_problems(overview(node2=NodeReport(parts=broken)))
    assert (problem.level, problem.what) == ("warning", "node2: libvirt failed")
    assert problem.todo == "journalctl -b"


def test_a_guest_that_ha_gave_up() -> None:
    guest = {"name": "web", "kind": "machine", "state": "failed"}
    found = overview().model_copy(update={"cluster": about_cluster(ha={"guests": [guest]})})
    (problem,) = find_problems(found)
    assert problem.todo == "pcs resource cleanup"


def test_an_upgrade_that_waits_for_a_person() -> None:
    def upgrade(pause: bool, **steps: str) -> Overview:
        nodes = {name: {"step": step, "time": 1, "why": "it burns"} for name, step in steps.items()}
        state = {"release": "2.0", "pause": pause, "nodes": nodes}
        return overview().model_copy(update={"cluster": about_cluster(cluster(), upgrade=state)})

    assert said(upgrade(False, node1="done", node2="installing", node3="waiting")) == []
    assert said(upgrade(True, node1="done", node2="done", node3="waiting")) == [
        ("info", "the upgrade to release 2.0 is paused")
    ]
    assert said(upgrade(False, node1="done", node2="failed")) == [
        ("warning", "node2 failed to upgrade to release 2.0: it burns")
    ]
