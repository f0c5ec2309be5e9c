"""HA changes on different members exclude each other."""

from contextlib import ExitStack
from dataclasses import replace
from functools import partial

import pytest

from agent.cluster import membership_lock
from agent.cluster.pacemaker import guard
from agent.cluster.pacemaker.cib import parse_version
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import run_plan
from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.core.wait import Backoff
from agent.ha import lock
from agent.ha.plan import HaCandidate, HaClusterState, plan_ha_add
from agent.ownership.keys import OwnershipClaim
from tests.unit.agent.cluster.pacemaker.cib_file import cib

__all__ = ["cib"]
WEB = HaCandidate("vm-web", OwnershipClaim("node1", ("1" * 64,)), defined=False)


@pytest.fixture(autouse=True)
def member(cib, monkeypatch, tmp_path):
    run(["cibadmin", "--modify", "--xml-text", '<cib dc-uuid="1"/>'])
    monkeypatch.setattr(guard, "read_membership", lambda: guard.Membership(0, quorate=True))
    monkeypatch.setattr(membership_lock, "FILE", tmp_path / "node1.lock")
    for name, value in {
        "local_node_name": lambda: "node1",
        "lock_guests": lambda *_, **__: ExitStack(),
        "_wait_until_writable": lambda: None,
        "LOCK_RETRIES": Backoff(first=0, longest=0, total=60),
        "lock_membership": partial(lock.lock_membership, file=membership_lock.FILE),
    }.items():
        monkeypatch.setattr(lock, name, value)


def read_holder(cib):
    return (membership_lock.LOCK.read(cib.texts()) or [""])[0]


def hold_until_first_retry(cib, monkeypatch):
    membership_lock.LOCK.write(cib, ("node2", "0", 1 << 40))
    release = replace(lock.LOCK_RETRIES, sleep=lambda _: membership_lock.LOCK.delete(cib))
    monkeypatch.setattr(lock, "LOCK_RETRIES", release)


def add(cib, meanwhile=lambda: None):
    """Add a guest, and return who held the lock at each attempt."""
    cluster, holders = ClusterSnapshot(), []

    def change(is_conditional):
        version = parse_version(cluster.configuration) if is_conditional else None
        holders.append(read_holder(cib))
        meanwhile()
        situation = HaClusterState("node1", frozenset({"node1"}))
        run_plan(plan_ha_add(WEB, None, situation, failback=False, version=version))

    lock.change_in_one_write("ha add", "web", change, cluster)
    assert [each.get("id") for each in ClusterSnapshot().get_section("resources")] == ["vm-web"]
    assert read_holder(cib) == ""
    return holders


def test_a_change_waits_for_that_of_another_member(cib, monkeypatch):
    hold_until_first_retry(cib, monkeypatch)
    with lock.lock_ha_configuration("ha group create", cluster := ClusterSnapshot()):
        assert read_holder(cib) == read_holder(cluster) == "node1"
    assert read_holder(cib) == ""


def test_an_undisturbed_addition_needs_no_lock(cib):
    assert add(cib) == [""]


def test_an_addition_waits_for_the_lock_of_another_member(cib, monkeypatch):
    hold_until_first_retry(cib, monkeypatch)
    assert add(cib) == ["node1"]


def test_an_addition_is_planned_again_after_any_other_change(cib):
    assert add(cib, lambda: cib.replace("other", "1")) == ["", "node1"]


def test_a_guest_is_not_added_twice(cib):
    add(cib)
    with pytest.raises(CommandFailed):
        add(cib)
