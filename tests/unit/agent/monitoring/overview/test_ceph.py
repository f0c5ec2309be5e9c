"""Ceph's problems appear once, and a slow or failed query affects nothing else."""

from __future__ import annotations

import pytest

from agent.core.errors import SlipwayError
from agent.monitoring.alerts import prometheus, watch
from agent.monitoring.alerts.model import AlertState
from agent.monitoring.alerts.plan import find_incompletely_reported_nodes, plan_notifications
from agent.monitoring.overview.client import OverviewPoller
from agent.monitoring.overview.model import NodeReport, Overview, ReportSection
from agent.monitoring.overview.problems import find_problems
from agent.monitoring.overview.visibility import keep_own_guests
from agent.node import ceph as node_ceph
from agent.storage.ceph import node_files
from agent.storage.ceph.model import CephProblem, CephStatus, Monitor, Osd
from tests.unit.agent.monitoring.overview.nodes import LIMIT, Nodes
from tests.unit.agent.monitoring.overview.world import NAMES, about_cluster, node, storage

DOWN = CephProblem(name="OSD_DOWN", level="warning", what="Ceph: 1 osds down", todo="Start it.")
NEARFULL = CephProblem(name="OSD_NEARFULL", level="warning", what="Ceph: 1 nearfull osd(s)")
UNREACHABLE = CephProblem(name="UNREACHABLE", level="critical", what="no quorum")
MONITORS = (Monitor(name="node1", address="192.0.2.1", in_quorum=True),)


def make_section(*problems, **values):
    values = {"state": "ready", "fsid": "id", "monitors": MONITORS, "problems": problems, **values}
    return ReportSection(value=CephStatus(**values).model_dump(mode="json"))


def make_overview(section, *storages):
    cluster = about_cluster()
    cluster.parts.update({"ceph": section} if section else {})
    nodes = {name: node(storages={"storages": storages}) for name in NAMES}
    found = Overview(node="node1", cluster=cluster, nodes=nodes)
    return found.model_copy(update={"problems": find_problems(found)})


def list_levels(section, *storages):
    return {each.name: each.level for each in make_overview(section, *storages).problems}


class CephNodes(Nodes):
    def __init__(self):
        super().__init__()
        self.ceph = NodeReport(parts={"ceph": make_section(DOWN)})

    def fetch(self, host, subject):
        report = super().fetch(host, subject)
        if subject != "ceph":
            return report
        assert "the monitors" not in self.silent or self.release.wait(LIMIT)
        return self.ceph


def test_each_problem_appears_once_with_its_level_and_remedy():
    planned = CephProblem(name="MON_DOWN", level="info", what="expected")
    found = make_overview(make_section(planned, DOWN, UNREACHABLE)).problems
    assert [(x.name, x.level, x.what, x.todo, x.node) for x in found] == [
        ("ceph/UNREACHABLE", "danger", "no quorum", "", ""),
        ("ceph/OSD_DOWN", "warning", DOWN.what, DOWN.todo, ""),
        ("ceph/MON_DOWN", "info", "expected", "", ""),
    ]


def test_a_full_pool_is_announced_once_and_before_writes_stop():
    def fill(used, *problems):
        section = make_section(*problems, used_bytes=used, available_bytes=100 - used)
        return list_levels(section, {**storage(used), "name": "cluster"})

    assert fill(90, NEARFULL) == {"ceph/OSD_NEARFULL": "warning"}
    assert fill(95, NEARFULL) == {"ceph/OSD_NEARFULL": "warning", "ceph/space": "danger"}
    assert fill(100, DOWN) == {"ceph/OSD_DOWN": "warning"}


def test_storage_problems_that_ceph_does_not_explain_are_kept():
    full, lost = ({**x, "name": "cluster"} for x in (storage(90), storage(in_use=False)))
    assert "node2/storage/local/space" in list_levels(make_section(), storage(90))
    assert "node2/storage/cluster/space" in list_levels(None, full)
    assert "node2/storage/cluster/space" in list_levels(ReportSection(error="failed"), full)
    assert "node2/storage/cluster" in list_levels(make_section(), lost)
    assert list(list_levels(make_section(UNREACHABLE, monitors=()), lost)) == ["ceph/UNREACHABLE"]


@pytest.mark.parametrize(
    ("section", "name"),
    [
        (ReportSection(error="timed out"), "ceph/status"),
        (ReportSection(value={"state": "of a later release"}), "ceph/status"),
        (make_section(UNREACHABLE, monitors=()), "ceph/UNREACHABLE"),
    ],
)
def test_a_failed_query_keeps_only_the_alerts_of_ceph_active(section, name):
    def notify(found, before):
        unheard = find_incompletely_reported_nodes(found)
        return plan_notifications(found.problems, unheard, before, 0)

    _, state = notify(make_overview(make_section(DOWN), storage(90)), AlertState())
    message, state = notify(make_overview(section), state)
    assert [each.name for each in message.begun] == [name] and message.begun[0].what
    assert len(message.ended) == len(NAMES) and set(state.known) == {"ceph/OSD_DOWN", name}
    message, state = notify(make_overview(make_section()), state)
    assert len(message.ended) == 2 and not state.known


def test_a_stopped_pacemaker_is_not_reported_as_a_problem_of_ceph():
    found = make_overview(ReportSection(error="Pacemaker does not run"))
    found.cluster.parts["cluster"] = found.cluster.parts["ceph"]
    assert [each.name for each in find_problems(found)] == ["cluster/cluster"]


@pytest.mark.parametrize("marker", [(node_files, "RULES"), (node_ceph, "PATH")])
def test_ceph_is_queried_once_and_only_where_it_exists(marker, monkeypatch, tmp_path):
    monkeypatch.setattr(*marker, tmp_path / "marker")
    nodes = CephNodes()
    poller = OverviewPoller("node1", nodes.fetch)
    assert "ceph" not in poller.once().cluster.parts
    (tmp_path / "marker").touch()
    assert [each.name for each in poller.once().problems] == ["ceph/OSD_DOWN"]
    assert [each for each in nodes.asked if "ceph" in each] == ["127.0.0.1 ceph"]
    nodes.ceph = NodeReport(error="does not respond")
    assert [each.name for each in poller.nodes_of(about_cluster()).problems] == ["ceph/status"]
    (tmp_path / "marker").unlink()
    nodes.ceph = NodeReport(parts={"ceph": make_section(state="absent")})
    assert poller.once().problems == ()


def test_the_notifier_also_finds_ceph_in_the_records_of_the_cluster(monkeypatch):
    def fail():
        raise SlipwayError("Pacemaker does not run")

    monkeypatch.setattr(watch, "is_set_up", lambda: True)
    assert watch.has_cluster_ceph()
    monkeypatch.setattr(watch, "is_set_up", fail)
    assert not watch.has_cluster_ceph()


def test_the_dashboard_does_not_wait_for_the_monitors():
    nodes = CephNodes()
    nodes.silent = {"the monitors"}
    following = OverviewPoller("node1", nodes.fetch, has_ceph=lambda: True).follow(0.01)
    try:
        found = next(found for found in following if found.nodes.get("node3", NodeReport()).parts)
        assert "ha" in found.cluster.parts and "ceph" not in found.cluster.parts
        nodes.release.set()
        assert any(found.problems for found in following)
    finally:
        nodes.release.set()
        following.close()


def test_a_limited_user_sees_ceph_like_the_storages():
    cluster = NodeReport(parts={"ceph": make_section(DOWN)})
    kept = keep_own_guests(Overview(node="node1", cluster=cluster, nodes={}), visible=None)
    assert [each.name for each in kept.problems] == ["ceph/OSD_DOWN"]


def test_metrics_omit_what_is_unknown():
    disks = (
        Osd(id=0, uuid="a", node="node1", is_up=True, size_bytes=100, used_bytes=10),
        Osd(id=1, uuid="b", node="node2"),
    )
    text = prometheus.format_metrics(make_overview(make_section(health="warning", disks=disks)))
    assert [line for line in text.splitlines() if line.startswith("slipway_ceph")] == [
        "slipway_ceph_health 1.0",
        'slipway_ceph_disk_up{disk="osd.0",node="node1"} 1.0',
        'slipway_ceph_disk_up{disk="osd.1",node="node2"} 0.0',
        'slipway_ceph_disk_used_bytes{disk="osd.0",node="node1"} 10.0',
        'slipway_ceph_disk_capacity_bytes{disk="osd.0",node="node1"} 100.0',
    ]
    for section in (None, ReportSection(error="failed")):
        assert "slipway_ceph" not in prometheus.format_metrics(make_overview(section))
