"""Reports hold what the commands print, are cached, and isolate a section that fails."""

from __future__ import annotations

import json
import os
import threading
import time

import pytest

from agent.__main__ import dispatch
from agent.cluster import local_daemons
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.obstacle import ProblemWithRemedy
from agent.monitoring import cache
from agent.monitoring.inventory import runtime
from agent.monitoring.overview import reports
from agent.monitoring.overview.collector import collect_in_order, collect_in_parallel
from agent.monitoring.overview.model import NodeReport, ReportSection
from agent.monitoring.overview.problems import is_standalone
from agent.monitoring.overview.sections import SECTIONS, Section

EVERY_SECTION = {each.command: each for named in SECTIONS.values() for each in named.values()}


@pytest.fixture(autouse=True)
def standalone(tmp_path, monkeypatch):
    monkeypatch.setattr(runtime, "FOLDER", tmp_path / "cache")
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: False)
    missing = (tmp_path / "corosync.conf", tmp_path / "parsed")
    monkeypatch.setattr(corosync_conf.read_corosync_conf, "__defaults__", missing)


@pytest.mark.parametrize("command", EVERY_SECTION)
def test_a_section_is_what_its_command_prints_or_raises(command, capsys):
    section = collect_in_order({"": EVERY_SECTION[command]}, ClusterSnapshot())[""]
    try:
        dispatch(command.split()[1:])
    except (SlipwayError, OSError) as error:
        assert section.error == str(error)
    else:
        assert section == ReportSection(value=json.loads(capsys.readouterr().out))


def test_the_cluster_report_identifies_a_standalone_node():
    report = NodeReport.model_validate_json(reports.read_report("cluster"))
    assert is_standalone(report)
    assert report.parts["upgrade"].value == {"release": None, "pause": False, "nodes": {}}


CLOCK = {"clock": Section("slipway clock", lambda _: ReportSection(value=time.monotonic_ns()))}


def test_a_nodes_report_expires_with_a_change_and_with_new_health_results(tmp_path, monkeypatch):
    monkeypatch.setitem(SECTIONS, "node", CLOCK)
    monkeypatch.setattr(cache, "CACHE_SECONDS", 300)
    monkeypatch.setattr(reports, "HEALTH_PATH", tmp_path / "health")
    seen = {reports.read_report("node"), reports.read_report("node")}
    for change in (cache.mark_change, reports.HEALTH_PATH.touch):
        change()
        seen |= {reports.read_report("node"), reports.read_report("node")}
    assert len(seen) == 3


def test_a_section_that_hangs_affects_only_itself():
    ended = threading.Event()
    sections = {"hangs": Section("slipway hangs", lambda _: ended.wait()), **CLOCK}
    found = collect_in_parallel(sections, (), 0.5)
    ended.set()
    assert found["hangs"] == ReportSection(error="slipway hangs timed out after 0.5 seconds")
    assert found["clock"].value


def test_the_sections_of_a_report_share_one_snapshot():
    seen = []
    section = Section("slipway look", lambda cluster: seen.append(cluster) or ReportSection())
    collect_in_parallel(dict.fromkeys("abc", section), "ab")
    assert len(seen) == 3 and len(set(seen)) == 1


def test_sections_that_share_a_thread_survive_each_others_errors(capfd):
    def refuse(_cluster):
        raise SlipwayError("no disk", where="sda", hint="insert one")

    sections = {
        "crashes": Section("slipway crashes", lambda _: 1 / 0),
        "refuses": Section("slipway refuses", refuse),
        "works": Section("slipway works", lambda _: ReportSection(value=1)),
    }
    found = collect_in_parallel(sections, sections, 300)
    assert found["crashes"].error.startswith("slipway crashes failed")
    assert "ZeroDivisionError" in capfd.readouterr().err
    assert found["refuses"].obstacle == ProblemWithRemedy(what="sda: no disk", todo="insert one")
    assert found["works"].value == 1


def test_the_backup_report_is_cached_longer_unless_the_clock_was_set_back(monkeypatch):
    monkeypatch.setitem(SECTIONS, "backups", CLOCK)
    monkeypatch.setattr(reports, "_read_mark", lambda _subject: ())

    def is_cached(age):
        before = reports.read_report("backups")
        os.utime(next(runtime.FOLDER.glob("backups.*")), (time.time() - age,) * 2)
        return reports.read_report("backups") == before

    assert is_cached(cache.CACHE_SECONDS)
    assert not is_cached(reports.BACKUP_CACHE_SECONDS)
    assert not is_cached(-3600)
