"""HA changes on different members exclude each other."""

from functools import partial

from agent.cluster import membership_lock
from agent.cluster.local_store import LocalRecordStore
from agent.core.wait import Backoff
from agent.ha import lock


def test_a_change_waits_for_that_of_another_member(monkeypatch, tmp_path):
    store, attempts = LocalRecordStore(tmp_path / "records"), []
    other = membership_lock.lock_membership(store, "node2", file=tmp_path / "node2.lock")
    other.__enter__()

    def release_at_third_attempt(_own):
        attempts.append(membership_lock.LOCK.read(store.texts())[0])
        if len(attempts) == 3:
            other.__exit__(None, None, None)

    monkeypatch.setattr(lock, "Cib", lambda: store)
    monkeypatch.setattr(lock, "local_node_name", lambda: "node1")
    monkeypatch.setattr(lock, "require_quorate_cluster", release_at_third_attempt)
    monkeypatch.setattr(lock, "LOCK_RETRIES", Backoff(first=0, longest=0, total=60))
    monkeypatch.setattr(
        lock, "lock_membership", partial(lock.lock_membership, file=tmp_path / "node1.lock")
    )
    with lock.lock_ha_configuration("ha group create"):
        assert attempts == ["node2"] * 3
        assert membership_lock.LOCK.read(store.texts())[0] == "node1"
    assert membership_lock.LOCK.read(store.texts()) is None
