"""Paths to LUNs. tests/lab/test_guest_storages.py has the real multipathd."""

from __future__ import annotations

from agent.core.files import write_atomically
from agent.core.process import ProcessResult
from agent.monitoring.health import multipath
from agent.monitoring.health.model import HealthReport


def test_failed_and_removed_paths_are_missing(tmp_path, monkeypatch):
    def count(output, before=()):
        monkeypatch.setattr(multipath, "run", lambda *_, **__: ProcessResult((), 0, output, ""))
        return multipath.read_lun_paths(HealthReport(luns=before), 0, tmp_path)

    write_atomically(tmp_path / "dm-0/dm/uuid", "LVM-abc\n")
    assert multipath.read_lun_paths(HealthReport(), 0, tmp_path) == ()
    write_atomically(tmp_path / "dm-1/dm/uuid", "mpath-36001\n")
    (failed,) = count("36001 active\n36001 failed\n35000 undef\n undef\n")
    assert (failed.wwid, failed.active, failed.expected) == ("36001", 1, 2)
    assert count("36001 active\n", (failed,)) == (failed,)
