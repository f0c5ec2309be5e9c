"""The usage history, in real RRDtool files."""

import os
import sys
import time
from dataclasses import replace

import pytest

from agent.__main__ import main
from agent.core.process import run
from agent.monitoring.usage import files, operations, sampling
from agent.monitoring.usage.identity import name_history
from agent.monitoring.usage.model import RESOLUTIONS, Point, Sample, merge_points
from agent.monitoring.usage.recorder import record_samples
from tests.unit.agent.own_node import own_folders

DAY = files.DAY_SECONDS
MIDNIGHT = 20_000 * DAY
VM = "<domain type='qemu'><name>{}</name><uuid>{}</uuid></domain>"
UUIDS = [f"00000000-0000-4000-8000-00000000000{number}" for number in (1, 2)]
NIC = "lxc.net.0.type = veth\nlxc.net.0.link = vmbr0\nlxc.net.0.hwaddr = 02:00:00:00:00:0{}\n"


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr(files, "FOLDER", tmp_path / "usage")
    return files.FOLDER


def sample_after(seconds):
    """A guest that uses half a core, and reads 100 bytes per second."""
    return Sample(seconds / 2, 2, 512, 1024, *(rate * seconds for rate in (100, 200, 300, 400)))


def record(minutes, start=MIDNIGHT, name="web"):
    for minute in minutes:
        files.record_sample(name, sample_after(60 * minute), start + 60 * minute)


def read_minutes(field="memory"):
    points = files.read_points("web", "hour", MIDNIGHT + 3600)
    return {(x.time - MIDNIGHT) // 60: getattr(x, field) for x in points}


def test_counters_become_rates_in_every_period(folder):
    record([0])
    size = (folder / "web.rrd").stat().st_size
    record(range(2, 24 * 60 + 1, 2))
    for period, count in {"hour": 60, "day": 144, "week": 24, "year": 1}.items():
        points = files.read_points("web", period, MIDNIGHT + DAY)
        step = RESOLUTIONS[period].seconds
        times = [MIDNIGHT + DAY - step * index for index in reversed(range(count))]
        assert [x.time for x in points if x.time > MIDNIGHT] == times
        values = {"busy_cores": 0.5, "cores": 2, "memory": 512, "memory_limit": 1024}
        rates = {"read": 100, "written": 200, "received": 300, "sent": 400}
        assert points[-1] == Point(time=times[-1], **values, **rates)
    assert (folder / "web.rrd").stat().st_size == size < 56_000


def test_a_stopped_guest_leaves_a_gap():
    record([1, 2, 3, 20, 21])
    assert {x for x, value in read_minutes("read").items() if value} == {2, 3, 21}


def test_a_restarted_guest_causes_no_spike():
    record([1, 2, 3])
    record([0, 1], start=MIDNIGHT + 240)
    assert [read_minutes("read")[minute] for minute in (3, 4, 5)] == [100, None, 100]


def test_a_clock_that_is_set_back_loses_nothing():
    record([1, 2, 3, 2, 3, 4])
    assert [read_minutes("read")[minute] for minute in (2, 3, 4)] == [100] * 3


def test_a_wrong_clock_after_a_boot_loses_nothing(monkeypatch):
    monkeypatch.setattr(files, "is_clock_trusted", lambda: False)
    record([1, 2])
    record([0], start=MIDNIGHT - 2 * DAY)
    assert read_minutes()[2] == 512


def test_a_sample_from_the_far_future_does_not_end_the_history(monkeypatch):
    monkeypatch.setattr(files, "is_clock_trusted", lambda: True)
    record([0], start=MIDNIGHT + 400 * DAY)
    record([1, 2])
    assert read_minutes()[2] == 512


@pytest.mark.parametrize("length", [0, 100, 20_000])
def test_a_truncated_file_starts_again(folder, length):
    record([1, 2])
    os.truncate(folder / "web.rrd", length)
    record([3, 4])
    assert read_minutes("read")[4] == 100


def test_a_full_disk_stops_only_new_histories(folder, tmp_path_factory):
    with own_folders(tmp_path_factory.mktemp("memory")):
        folder.mkdir()
        run(["mount", "-t", "tmpfs", "-o", "size=80k", "tmpfs", folder])
        try:
            record([0], start=int(time.time()) - 60)
            before = (folder / "web.rrd").read_bytes()
            samples = {"new": sample_after(0), "web": sample_after(60)}
            assert "the usage history cannot be used" in record_samples(lambda: samples)
            assert os.listdir(folder) == ["web.rrd"]
            assert (folder / "web.rrd").read_bytes() != before
            run(["mount", "-o", "remount,size=1m", folder])
            assert record_samples(lambda: samples) == ""
            assert (folder / "new.rrd").exists()
        finally:
            run(["umount", folder])


def test_a_node_without_rrdtool_names_the_problem(monkeypatch):
    monkeypatch.setitem(sys.modules, "rrdtool", None)
    assert "RRDtool is not installed" in record_samples(sampling.sample_node)


def test_unused_and_surplus_files_expire(folder, monkeypatch):
    for name, days in {"deleted": 400, "stopped": 300, "moved": 10, "running": 500}.items():
        record([0], name=name)
        os.utime(folder / f"{name}.rrd", (0, time.time() - days * DAY))
    record([1], name="running")
    files.delete_expired_files()
    assert {x.stem for x in folder.iterdir()} == {"stopped", "moved", "running"}
    monkeypatch.setattr(files, "MAX_FILES", 2)
    files.delete_expired_files()
    assert {x.stem for x in folder.iterdir()} == {"moved", "running"}


def test_a_later_namesake_gets_no_history_of_a_deleted_guest():
    first = name_history("vm-web", VM.format("web", UUIDS[0]))
    assert name_history("vm-shop", VM.format("shop", UUIDS[0])) == first
    assert name_history("vm-web", VM.format("web", UUIDS[1])) != first
    containers = [("container-a", 1), ("container-a", 2), ("container-b", 1)]
    assert len({name_history(key, NIC.format(number)) for key, number in containers}) == 3


def test_the_parts_of_a_migrated_guest_are_merged():
    source = [Point(time=60, memory=1, read=5), Point(time=120, memory=2, read=7)]
    target = [Point(time=120, memory=4), Point(time=180, memory=5)]
    merged = (source[0], Point(time=120, memory=3, read=7), target[1])
    assert merge_points([*target, *source]) == merged


def test_the_command_shows_the_history_of_a_standalone_node(tmp_path_factory, capsys):
    now = int(time.time()) // 60 * 60
    real = sampling.sample_node()[files.NODE_HISTORY]
    for minute in range(3):
        sample = replace(real, sent_bytes=minute * 60 * 1536)
        files.record_sample(files.NODE_HISTORY, sample, now - 120 + 60 * minute)
    with own_folders(tmp_path_factory.mktemp("memory")):
        history = operations.read_node_history(operations.NodeHistoryRequest())
        assert main(["usage", "node"]) == 0
        assert capsys.readouterr().out.rstrip().endswith("1.5 KiB/s")
        assert main(["usage", "node", "node9"]) != 0
        assert "node9 is not a member" in capsys.readouterr().err
    assert not history.missing
    assert history.points[-1].memory == real.memory_used_bytes > 0
