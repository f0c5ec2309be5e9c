"""Replication keeps the reserve of its target's pool."""

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.ha.replication import jobs
from agent.ha.transfers import room
from agent.storage.space import Space
from tests.root.agent.ha.replication.samples import HERE, THERE, cib

__all__ = ["cib"]
MIB = 1 << 20


def test_only_the_final_run_may_use_the_reserve(cib, monkeypatch):
    def leave_free(size):
        monkeypatch.setattr(room.router, "call", lambda *_: Space(100 * MIB, size * MIB, True))

    refusal = "at least 3.0 MiB are needed, but only 2.0 MiB are free beyond the reserve"
    (HERE / "web/data").write_bytes(b"a" * 3 * MIB)
    leave_free(7)
    with pytest.raises(SlipwayError, match=refusal):
        jobs.save_job("web", ["node2"], 900, ClusterSnapshot(), dry_run=True)
    leave_free(8)
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    jobs.replicate_guest("web", ClusterSnapshot())
    leave_free(7)
    # What the replica has does not count.
    jobs.replicate_guest("web", ClusterSnapshot(), dry_run=True)
    (HERE / "web/data").write_bytes(b"b" * 3 * MIB)
    for dry_run in (True, False):
        with pytest.raises(SlipwayError, match=refusal):
            jobs.replicate_guest("web", ClusterSnapshot(), dry_run=dry_run)
    assert refusal in jobs.read_replication_status(ClusterSnapshot()).jobs[0].error
    assert (THERE / "web/data").read_bytes()[:1] == b"a"
    jobs.run_final_replication("vm-web", ClusterSnapshot())
    assert (THERE / "web/data").read_bytes()[:1] == b"b"
