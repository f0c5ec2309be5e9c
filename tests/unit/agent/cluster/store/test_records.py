"""Typed records behave the same in a CIB, which cibadmin keeps in a file, and in a directory."""

from __future__ import annotations

import pytest

from agent.cluster import local_store
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker import cib as cib_module
from agent.cluster.store.records import RecordFamily, Transaction
from agent.cluster.store.registry import NUMBER, TEXT
from agent.core.errors import SlipwayError, TransientError
from tests.unit.agent.cluster.pacemaker.cib_file import cib
from tests.unit.agent.cluster.shared import Memory

__all__ = ["cib"]

COUNTERS, NOTES = RecordFamily("counter-", NUMBER), RecordFamily("note-", TEXT)


@pytest.fixture(params=["cib", "directory"])
def store(request, tmp_path):
    if request.param == "cib":
        return request.getfixturevalue("cib")
    return LocalRecordStore(tmp_path / "records")


def test_damaged_and_unknown_records_do_not_hide_the_others(store):
    store.commit({"counter-a": "0", "counter-b": "many", "future-c": "3"})
    texts = store.texts()
    assert COUNTERS.read_all(texts) == {"a": 0}
    assert sorted(COUNTERS.list_keys(texts)) == ["a", "b"]
    assert COUNTERS["b"].exists(texts) and COUNTERS["b"].read(texts) is None
    assert COUNTERS["b"].update(store, lambda old: old or 1) == 1


def test_update_repeats_after_a_conflict(store):
    seen = []

    def increment(value):
        if not seen:
            COUNTERS["a"].write(store, 10)
        seen.append(value)
        return (value or 0) + 1

    assert COUNTERS["a"].update(store, increment) == 11
    assert (seen, store.texts()) == ([None, 10], {"counter-a": "11"})


def test_update_gives_up_under_constant_conflicts():
    store = Memory()
    with pytest.raises(TransientError, match="kept changing"):
        COUNTERS["a"].update(store, lambda old: COUNTERS["a"].write(store, (old or 0) + 1))


def test_a_changed_record_is_not_deleted(store):
    before = store.texts()
    assert COUNTERS["a"].create(store, 1)
    seen = store.texts()
    COUNTERS["a"].write(store, 2)
    COUNTERS["a"].delete_if_unchanged(store, before)
    COUNTERS["a"].delete_if_unchanged(store, seen)
    assert store.texts() == {"counter-a": "2"}
    COUNTERS["a"].delete_if_unchanged(store, store.texts())
    assert store.texts() == {}


@pytest.mark.parametrize("conflict", [{}, {"counter-a": "5"}, {"note-b": "70:"}, {"note-c": ""}])
def test_a_transaction_changes_everything_or_nothing(store, conflict):
    store.commit({"counter-a": "1", "note-b": "7:<it's> long"})
    seen, change = store.texts(), Transaction()
    change.require_unchanged(COUNTERS["a"], seen)
    change.require_prefix(NOTES["b"], "7:")
    change.require_unchanged(NOTES["c"], seen)
    change.write(COUNTERS["a"], 2)
    change.delete(NOTES["b"])
    change.delete(NOTES["missing"])
    change.write(NOTES["c"], "")
    for name, text in conflict.items():
        store.replace(name, text)
    assert change.commit(store) == (not conflict)
    assert store.texts() == (seen | conflict if conflict else {"counter-a": "2", "note-c": ""})


def test_a_deleted_record_is_gone_even_before_it_is_purged(cib):
    cib.commit({"note-a": "1", "note-b": "2"})
    cib.commit({"note-a": None, "note-b": None})
    assert cib.texts() == {}
    assert not cib.compare_and_swap("note-a", "", "x")
    assert cib.create("note-a", "new")
    cib_module.purge_tombstones()
    assert [each.get("id") for each in cib_module.read_section("crm_config")] == ["slipway-note-a"]


def test_a_thousand_records_and_the_limit_of_conditions(cib):
    cib.commit({f"note-{n}": "1:" + "x" * 1000 for n in range(1000)})
    change = Transaction()
    for n in range(cib_module.MAX_CONDITIONS):
        change.require_prefix(NOTES[str(n)], "1:")
        change.write(NOTES[str(n)], "2:")
    assert change.commit(cib)
    assert list(cib.texts().values()).count("2:") == cib_module.MAX_CONDITIONS
    change.require_prefix(NOTES["999"], "1:")
    with pytest.raises(SlipwayError, match="depends on more than"):
        change.commit(cib)


def test_an_interrupted_local_transaction_is_completed(tmp_path, monkeypatch):
    store, write = LocalRecordStore(tmp_path), local_store.write_atomically
    store.replace("c", "old")

    def fail_at_b(path, text):
        if path.name == "b":
            raise OSError("power loss")
        write(path, text)

    with monkeypatch.context() as patch, pytest.raises(OSError, match="power loss"):
        patch.setattr(local_store, "write_atomically", fail_at_b)
        store.commit({"a": "1", "b": "2", "c": None})
    assert store.texts() == {"a": "1", "b": "2"}
    store.replace("a", "3")
    assert store.texts() == {"a": "3", "b": "2"}
