"""Ceph's health checks become problems of the cluster, each with its remedy."""

from __future__ import annotations

from agent.ceph.health import UNREACHABLE, parse_checks
from agent.overview.model import NodeReport
from agent.overview.problems import find_problems
from tests.unit.agent.overview.world import about_cluster, node, overview


def report(*codes, severity="HEALTH_WARN", time=1):
    said = {code: {"severity": severity, "summary": {"message": code.lower()}} for code in codes}
    return with_checks(parse_checks({"checks": said}), time)


def with_checks(checks, time=1):
    return node(health={"time": time, "ceph": [check.model_dump() for check in checks]})


def find_levels(found):
    problems = (x for x in find_problems(found) if x.name.startswith("cluster/ceph/"))
    return [(each.name.removeprefix("cluster/ceph/"), each.level) for each in problems]


def in_maintenance(name, **nodes):
    record = {"state": "empty", "since": 0, "stay": False, "why": ""}
    cluster = about_cluster(maintenance={"nodes": {name: record}})
    return overview(**nodes).model_copy(update={"cluster": cluster})


def test_a_nearly_full_disk_is_reported_once_with_a_remedy():
    found = overview(node2=report("OSD_NEARFULL"), node3=report("OSD_NEARFULL"))
    (problem,) = find_problems(found)
    assert (problem.level, problem.what) == ("warning", "Ceph: osd_nearfull")
    assert "slipway ceph add-disk" in problem.todo


def test_the_newest_report_counts():
    assert find_levels(overview(node1=report("OSD_DOWN"), node2=report(time=2))) == []


def test_monitors_are_unreachable_only_if_no_node_reaches_them():
    cut_off = with_checks([UNREACHABLE], time=2)
    assert find_levels(overview(node1=cut_off, node2=report("MON_DOWN"))) == [
        ("mon_down", "warning")
    ]
    assert find_levels(overview(node1=cut_off)) == [("no_quorum", "danger")]


def test_a_planned_stop_notifies_only_of_what_it_does_not_explain():
    seen = report("OSD_DOWN", "OSD_NEARFULL", "PG_AVAILABILITY")
    found = in_maintenance("node3", node1=seen, node3=NodeReport(error="does not respond"))
    assert find_levels(found) == [
        ("pg_availability", "danger"),
        ("osd_nearfull", "warning"),
        ("osd_down", "info"),
    ]


def test_the_maintenance_of_a_node_without_ceph_explains_nothing():
    found = in_maintenance("node3", node1=report("OSD_DOWN"), node3=node(health={"time": 1}))
    assert find_levels(found) == [("osd_down", "warning")]
