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
from agent.core.errors import SlipwayError
from agent.core.obstacle import ProblemWithRemedy
from agent.monitoring.overview import reports
from agent.monitoring.overview.collector import collect_in_children, collect_in_process
from agent.monitoring.overview.model import NodeReport, ReportSection
from agent.monitoring.overview.problems import is_standalone
from agent.monitoring.overview.sections import SECTIONS, Section

EVERY_SECTION = {each.command: each for named in SECTIONS.values() for each in named.values()}


@pytest.fixture(autouse=True)
def standalone(tmp_path, monkeypatch):
    monkeypatch.setattr(reports, "CACHE_DIR", tmp_path / "cache")
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: False)
    missing = (tmp_path / "corosync.conf", tmp_path / "parsed")
    monkeypatch.setattr(corosync_conf.read_corosync_conf, "__defaults__", missing)


@pytest.mark.parametrize("command", EVERY_SECTION)
def test_a_section_is_what_its_command_prints_or_raises(command, capsys):
    section = collect_in_process({"": EVERY_SECTION[command]})[""]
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


def test_a_report_is_cached_privately_until_it_expires_or_is_deleted(monkeypatch):
    clock = Section("slipway clock", lambda: ReportSection(value=time.monotonic_ns()))
    monkeypatch.setitem(SECTIONS, "events", {"clock": clock})
    first = reports.read_report("events")
    os.utime(reports.CACHE_DIR / "events", (time.time() + reports.CACHE_SECONDS - 0.1,) * 2)
    assert reports.read_report("events") == first
    assert reports.CACHE_DIR.stat().st_mode & 0o777 == 0o700
    os.utime(reports.CACHE_DIR / "events", (time.time() - reports.CACHE_SECONDS,) * 2)
    second = reports.read_report("events")
    reports.delete_cached_report("events")
    assert len({first, second, reports.read_report("events")}) == 3


def test_a_section_that_hangs_or_dies_affects_only_itself():
    sections = {
        "dies": Section("slipway dies", lambda: os._exit(1)),
        "works": Section("slipway works", lambda: ReportSection(value=1)),
        "hangs": Section("slipway hangs", threading.Event().wait),
    }
    # The timeout expires when the other sections have been received.
    found = collect_in_children(sections, 300, iter([0, 0, 0, 300]).__next__)
    assert found == {
        "dies": ReportSection(error="slipway dies failed; see: journalctl -b -u slipway-api"),
        "works": ReportSection(value=1),
        "hangs": ReportSection(error="slipway hangs timed out after 300 seconds"),
    }


def test_sections_that_share_a_process_survive_each_others_errors(capfd):
    def refuse():
        raise SlipwayError("no disk", where="sda", hint="insert one")

    sections = {
        "crashes": Section("slipway crashes", lambda: 1 / 0),
        "refuses": Section("slipway refuses", refuse),
        "works": Section("slipway works", lambda: ReportSection(value=1)),
    }
    found = collect_in_children(sections, 300, together=tuple(sections))
    assert found["crashes"].error.startswith("slipway crashes failed")
    assert "ZeroDivisionError" in capfd.readouterr().err
    assert found["refuses"].obstacle == ProblemWithRemedy(what="sda: no disk", todo="insert one")
    assert found["works"].value == 1


def test_the_backup_report_is_cached_longer_unless_the_clock_was_set_back(monkeypatch):
    clock = Section("slipway clock", lambda: ReportSection(value=time.monotonic_ns()))
    monkeypatch.setitem(SECTIONS, "backups", {"clock": clock})
    monkeypatch.setattr(reports, "_list_inputs", lambda _subject: ())

    def is_cached(age):
        before = reports.read_report("backups")
        os.utime(reports.CACHE_DIR / "backups", (time.time() - age,) * 2)
        return reports.read_report("backups") == before

    assert is_cached(reports.CACHE_SECONDS)
    assert not is_cached(reports.BACKUP_CACHE_SECONDS)
    assert not is_cached(-3600)
