"""Who is asked, and that a dead node holds nobody up."""

from __future__ import annotations

from itertools import islice

from agent.monitoring.overview.client import OverviewPoller
from agent.monitoring.overview.model import NodeReport
from tests.unit.agent.monitoring.overview.nodes import Nodes
from tests.unit.agent.monitoring.overview.world import about_cluster, cluster, node


def test_every_member_is_asked_for_itself_and_this_node_for_the_cluster() -> None:
    nodes = Nodes()
    found = OverviewPoller("node1", nodes.fetch).once()
    hosts = ("127.0.0.1", "192.0.2.2", "192.0.2.3")
    asked = [f"{host} {subject}" for host in hosts for subject in ("backups", "node")]
    assert sorted(nodes.asked) == sorted(["127.0.0.1 cluster", *asked])
    assert all("backups" in answer.parts for answer in found.nodes.values())
    assert list(found.nodes) == ["node1", "node2", "node3"]
    assert {answer.error for answer in found.nodes.values()} == {""}
    assert found.problems == ()


def test_who_knows_the_cluster_asks_the_nodes_alone() -> None:
    nodes = Nodes()
    found = OverviewPoller("node1", nodes.fetch).nodes_of(about_cluster())
    assert len(nodes.asked) == 6 and "127.0.0.1 cluster" not in nodes.asked
    assert all(found.nodes[f"node{number}"].parts for number in (1, 2, 3))


def test_a_node_alone() -> None:
    nodes = Nodes()
    nodes.cluster = NodeReport(error="does not respond")
    found = OverviewPoller("node1", nodes.fetch).once()
    assert list(found.nodes) == ["node1"]
    assert found.cluster.error == "does not respond"


def test_a_dead_node_holds_nobody_up() -> None:
    nodes = Nodes()
    nodes.silent = {"192.0.2.3"}
    following = OverviewPoller("node1", nodes.fetch).follow(0.01)
    try:
        heard = (found for found in following if found.nodes.get("node2", NodeReport()).parts)
        assert next(heard).nodes["node3"] == NodeReport()
    finally:
        nodes.release.set()
        following.close()


def test_nothing_waits_for_a_server_with_backups() -> None:
    nodes = Nodes()
    nodes.silent = {"a dead server"}
    following = OverviewPoller("node1", nodes.fetch).follow(0.01)
    try:
        found = next(found for found in following if found.nodes.get("node3", NodeReport()).parts)
        assert "status" in found.nodes["node1"].parts
        assert "backups" not in found.nodes["node1"].parts
        nodes.release.set()
        assert any("backups" in found.nodes["node1"].parts for found in following)
    finally:
        nodes.release.set()
        following.close()


def test_the_last_words_of_a_silent_node_are_kept_with_their_age() -> None:
    now = [100.0]
    watch = OverviewPoller("node1", Nodes().fetch, clock=lambda: now[0])
    watch.once()
    now[0] += 40
    watch.take("node2", NodeReport(error="does not respond"))
    found = watch.overview().nodes["node2"]
    assert (found.heard, found.error) == (40, "does not respond")
    assert found.parts == node(backups={"guests": []}).parts


def test_a_member_that_joins_later_is_asked_too() -> None:
    nodes = Nodes()
    few = cluster()
    few["members"] = few["members"][:2]
    nodes.cluster = about_cluster(few)
    watch = OverviewPoller("node1", nodes.fetch)
    following = watch.follow(0.01)
    assert "node3" not in next(following).nodes
    nodes.cluster = about_cluster()
    assert any("node3" in found.nodes for found in islice(following, 1000))
    following.close()
