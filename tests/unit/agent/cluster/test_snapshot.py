"""A snapshot of a CIB, which Pacemaker's own program reads and writes in a file."""

from __future__ import annotations

import shutil

import pytest

from agent.cluster.pacemaker import cib as module
from agent.cluster.pacemaker import guard
from agent.cluster.snapshot import ClusterSnapshot
from agent.core import process
from agent.core.errors import ErrorCode, SlipwayError
from tests.unit.agent.cluster.pacemaker.cib_file import cib

__all__ = ["cib"]
ROOT, WHOLE = "--query --xpath /cib --no-children", "--query --scope configuration"


@pytest.fixture
def queries(monkeypatch):
    seen, execute = [], process.execute

    def record(call):
        if "--query" in call.argv:
            seen.append(" ".join(call.argv[1:]))
        return execute(call)

    monkeypatch.setattr(process, "execute", record)
    return seen


def test_it_reads_once_and_sees_only_its_own_writes_until_it_is_refreshed(cib, queries):
    cluster = ClusterSnapshot()
    assert cluster.texts() == {} and len(cluster.get_section("tags")) == 0
    cib.replace("other", "1")
    cluster.replace("own", "2")
    assert cluster.texts() == {"own": "2"} and queries == [ROOT, WHOLE]
    cluster.refresh()
    assert cluster.texts() == {"other": "1", "own": "2"}


def test_it_reads_again_after_a_conflict(cib):
    cluster = ClusterSnapshot()
    assert cluster.texts() == {}
    cib.replace("a", "theirs")
    assert not cluster.create("a", "mine")
    assert cluster.texts() == {"a": "theirs"}


def test_the_saved_file_and_an_earlier_reading_serve_only_while_they_are_current(
    cib, queries, tmp_path, monkeypatch
):
    cib.replace("a", "1")
    saved = shutil.copy(tmp_path / "cib.xml", tmp_path / "saved.xml")
    monkeypatch.setattr(module, "SAVED", saved)
    cluster = ClusterSnapshot()
    assert cluster.texts() == {"a": "1"} and queries == [ROOT]
    cib.replace("a", "2")
    for _ in range(2):
        cluster.refresh()
        assert cluster.texts() == {"a": "2"}
    assert queries == [ROOT, ROOT, WHOLE, ROOT]


def test_the_guard_asks_the_cib_again_only_in_another_membership(cib, queries, monkeypatch):
    monkeypatch.setattr(guard, "has_controller_joined", lambda: True)
    monkeypatch.setattr(guard, "read_membership", lambda: guard.Membership(5, quorate=True))
    cib.replace("a", "1")
    cluster = ClusterSnapshot()
    epoch = module.parse_version(cluster.configuration)[0]
    queries.clear()
    cluster.replace("a", "2")
    assert not queries
    monkeypatch.setattr(guard, "read_membership", lambda: guard.Membership(6, quorate=True))
    cluster.replace("a", "3")
    assert module.parse_version(module.read_root())[0] == epoch + 1


@pytest.mark.parametrize(
    "flag, membership, reason",
    [
        ("1", guard.Membership(5, quorate=False), "no cluster with quorum"),
        ("0", guard.Membership(5, quorate=True), "no cluster with quorum"),
        ("1", None, "the quorum is unknown"),
    ],
)
def test_quorum_needs_both_corosync_and_pacemaker(cib, monkeypatch, flag, membership, reason):
    monkeypatch.setattr(guard, "read_membership", lambda: guard.Membership(5, quorate=True))
    process.run(["cibadmin", "--modify", "--xml-text", '<cib dc-uuid="1"/>'])
    ClusterSnapshot().require_quorum()
    process.run(["cibadmin", "--modify", "--xml-text", f'<cib have-quorum="{flag}"/>'])
    monkeypatch.setattr(guard, "read_membership", lambda: membership)
    with pytest.raises(SlipwayError, match=reason) as raised:
        ClusterSnapshot().require_quorum()
    assert raised.value.code == ErrorCode.NO_QUORUM


def test_the_flag_that_a_node_saved_before_its_restart_is_no_quorum(cib, monkeypatch):
    monkeypatch.setattr(guard, "read_membership", lambda: guard.Membership(5, quorate=True))
    process.run(["cibadmin", "--modify", "--xml-text", '<cib have-quorum="1"/>'])
    with pytest.raises(SlipwayError, match="no cluster with quorum"):
        ClusterSnapshot().require_quorum()
