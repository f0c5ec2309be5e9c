"""Absent nodes block neither quorum nor, after the kit is closed, anything else."""

from __future__ import annotations

import datetime
from types import SimpleNamespace

import pytest

from agent.cluster import kit_closing, kit_quorum
from agent.cluster.forming import member_files
from agent.cluster.kit import generate_cluster_kit
from agent.cluster.kit_state import KIT, KitState
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.pacemaker.crm_mon import NodeState, PacemakerView
from agent.cluster.pacemaker.pcs import PcsError
from agent.cluster.store.registry import COROSYNC_KEY_PENDING, KIT_GRANTS
from tests.unit.agent.cluster.shared import Memory

NODES = {f"node{number}": (f"192.0.2.{number}",) for number in range(1, 6)}
OPEN = KitState(absent=("node4", "node5"), expires=1000, last_arrival=100)


@pytest.fixture
def cluster(monkeypatch):
    made = SimpleNamespace(shared=Memory(), nodes=dict(NODES), online={"node1", "node2", "node3"})
    KIT.write(made.shared, OPEN)

    def read_conf():
        kit = generate_cluster_kit("lab", made.nodes, datetime.datetime.now(datetime.UTC))
        return member_files.render_corosync_conf(kit)[1]

    def read_view():
        nodes = (NodeState(name, name in made.online, False, False, False) for name in made.nodes)
        return PacemakerView(False, "node1", tuple(nodes), (), ())

    monkeypatch.setattr(corosync_conf, "require_corosync_conf", read_conf)
    monkeypatch.setattr(crm_mon, "read_pacemaker", read_view)
    return made


@pytest.mark.parametrize(
    ("online", "cancelled"),
    [({"node1", "node2", "node3"}, True), ({"node2", "node3", "node4", "node5"}, False)],
)
def test_quorum_waits_for_every_node_that_has_been_a_member(
    cluster, monkeypatch, online, cancelled
):
    calls, cluster.online = [], online
    monkeypatch.setattr(kit_quorum, "has_quorum", lambda: False)
    monkeypatch.setattr(kit_quorum, "cancel_wait_for_all", lambda: calls.append(True))
    kit_quorum.stop_waiting_for_absent_nodes(cluster.shared)
    assert bool(calls) == cancelled


@pytest.mark.parametrize(
    ("change", "now", "trusted", "due"),
    [
        ({}, 999, True, False),
        ({}, 1000, True, True),
        ({}, 1000, False, False),
        ({}, 1000 + 24 * 3600, False, True),
        ({"absent": ()}, 219, True, False),
        ({"absent": ()}, 220, False, True),
        ({"stage": "closing"}, 0, False, True),
        ({"stage": "closed", "absent": ()}, 2000, True, False),
    ],
)
def test_when_a_kit_is_closed(change, now, trusted, due):
    state = OPEN.model_copy(update=change)
    assert kit_closing.is_closing_due(state, now, clock_trusted=trusted) == due


def test_an_interrupted_closing_resumes_and_the_grants_outlast_the_key(cluster, monkeypatch):
    def remove_nodes(names):
        for name in names:
            del cluster.nodes[name]
        raise PcsError("the power has failed")

    shared, forgotten, commands = cluster.shared, [], []
    monkeypatch.setattr(kit_closing, "run", lambda argv, timeout: commands.append(" ".join(argv)))
    pcsd = SimpleNamespace(remove_nodes=remove_nodes, forget_hosts=forgotten.extend)
    KIT_GRANTS["node1"].write(shared, "grant")
    with pytest.raises(PcsError):
        kit_closing.close_kit(shared, pcsd)
    assert not KIT.read(shared.texts()).admits("node4", 0)
    assert kit_closing.close_kit(shared, pcsd) == tuple(forgotten) == ("node4", "node5")
    assert kit_closing.close_kit(shared, pcsd) == ()
    purged = [f"crm_node --force --remove {name}" for name in forgotten]
    assert commands == ["corosync-cfgtool -R", *purged]
    kit_closing.delete_kit_records("node1", shared)
    assert sorted(shared.texts()) == ["grant-node1", "kit", "rotation-corosync"]
    COROSYNC_KEY_PENDING.delete(shared)
    kit_closing.delete_kit_records("node1", shared)
    assert shared.texts() == {}
