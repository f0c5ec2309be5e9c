"""Routine replication results bypass the CIB, and failover still knows the replica's age.

pacemaker-attrd is simulated here; tests/cluster/test_records.py uses the real one.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace

import pytest

from agent.cluster import volatile_records
from agent.cluster.pacemaker import attrd
from agent.core.errors import CommandTimeout
from agent.ownership.replication_outcomes import (
    CHECKPOINT_SECONDS,
    apply_all_latest_outcomes,
    read_latest_outcome,
    save_outcome,
)
from agent.ownership.replication_records import ReplicationOutcome, plan_divergence_record
from tests.unit.agent.cluster.shared import Memory

NAME = "replicated-vm-web__node2"
FIRST, SECOND = ReplicationOutcome("node1", 1000, 7), ReplicationOutcome("node1", 1900, 8)


class Cluster:
    def __init__(self):
        self.store, self.attributes, self.online = Memory(), defaultdict(dict), set()
        self.store.replace("replica-vm-web", "900:node1,node2")

    def boot(self, *nodes):
        for node in nodes:
            self.online.add(node)
            volatile_records.announce_support(node)

    def lose(self, *nodes):
        for node in nodes:
            self.online.remove(node)
            for values in self.attributes.values():
                values.pop(node, None)

    def write(self, name, node, value):
        self.attributes[name][node] = value

    def save(self, outcome):
        save_outcome(self.store, "vm-web", "node2", outcome)

    def read(self):
        return read_latest_outcome(self.store.texts(), "vm-web", "node2")


@pytest.fixture
def cluster(monkeypatch, tmp_path):
    made = Cluster()
    monkeypatch.setattr(attrd, "read_private_attribute", lambda name: dict(made.attributes[name]))
    monkeypatch.setattr(attrd, "write_private_attribute", made.write)
    monkeypatch.setattr(volatile_records, "run_query", lambda *_, **__: " ".join(made.online))
    monkeypatch.setattr(volatile_records, "LOCK_PATH", tmp_path / "lock")
    made.boot("node1", "node2", "node3")
    made.save(FIRST)
    return made


@pytest.mark.parametrize("lost", [(), ("node1",), ("node2",)])
def test_a_routine_result_bypasses_the_cib_and_survives_one_node(cluster, lost):
    cluster.save(SECOND)
    cluster.lose(*lost)
    assert (cluster.store.kept[NAME], cluster.read()) == (str(FIRST), SECOND)
    texts = apply_all_latest_outcomes(cluster.store.texts())
    assert plan_divergence_record(texts, "vm-web", "node2", 2000).replica == SECOND.time


def test_after_a_restart_of_all_nodes_the_replica_is_still_known(cluster):
    cluster.save(SECOND)
    cluster.lose("node1", "node2", "node3")
    assert cluster.read() == FIRST


@pytest.mark.parametrize(
    "change",
    [{"error": "no route"}, {"source": "node3"}, {"time": 1000 + CHECKPOINT_SECONDS}, {"time": 9}],
)
def test_what_failover_depends_on_is_written_to_the_cib(cluster, change):
    cluster.save(SECOND)
    outcome = replace(SECOND, **change)
    cluster.save(outcome)
    assert (cluster.store.kept[NAME], cluster.read()) == (str(outcome), outcome)


def test_a_repeated_failure_is_not_written_again_but_the_recovery_is(cluster, monkeypatch):
    failed = replace(FIRST, error="no route")
    cluster.save(failed)
    with monkeypatch.context() as patch:
        patch.setattr(cluster.store, "replace", lambda *_: pytest.fail("written again"))
        cluster.save(failed)
    cluster.save(SECOND)
    assert (cluster.store.kept[NAME], cluster.read()) == (str(SECOND), SECOND)


def test_a_member_that_has_not_announced_itself_sees_every_result(cluster):
    cluster.online.add("node4")
    cluster.save(SECOND)
    assert cluster.store.kept[NAME] == str(SECOND)


def test_an_offline_target_does_not_prevent_an_update(cluster):
    cluster.lose("node2")
    cluster.save(SECOND)
    assert list(cluster.attributes["slipway-updates-node1"]) == ["node1"]


def test_an_update_does_not_revive_a_deleted_record(cluster):
    cluster.save(SECOND)
    cluster.store.delete(NAME)
    assert cluster.read() is None
    assert NAME not in volatile_records.apply_updates(cluster.store.texts(), ["node1"])


def test_updates_of_several_guests_are_kept(cluster):
    for outcome in (FIRST, SECOND):
        save_outcome(cluster.store, "vm-db", "node2", outcome)
    cluster.save(SECOND)
    texts = apply_all_latest_outcomes(cluster.store.texts())
    assert texts[NAME] == texts["replicated-vm-db__node2"] == str(SECOND)


def test_a_full_attribute_falls_back_to_the_cib(cluster, monkeypatch):
    monkeypatch.setattr(volatile_records, "MAX_ATTRIBUTE_BYTES", 10)
    cluster.save(SECOND)
    assert cluster.store.kept[NAME] == str(SECOND)


def test_an_unresponsive_attrd_falls_back_to_the_cib(cluster, monkeypatch):
    def time_out(_name):
        raise CommandTimeout(("attrd_updater",), 10)

    monkeypatch.setattr(attrd, "read_private_attribute", time_out)
    cluster.save(SECOND)
    assert (cluster.store.kept[NAME], cluster.read()) == (str(SECOND), SECOND)


def test_a_damaged_attribute_is_ignored_and_replaced(cluster):
    cluster.write("slipway-updates-node1", "node1", "[1")
    assert cluster.read() == FIRST
    cluster.save(SECOND)
    assert (cluster.store.kept[NAME], cluster.read()) == (str(FIRST), SECOND)
