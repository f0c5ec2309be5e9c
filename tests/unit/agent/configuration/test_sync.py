"""Each node follows the configuration: after changes, outages, joins and its first boot."""

from __future__ import annotations

import errno
import os
import time

import pytest

from agent.configuration import change_section, initial, paths, read_section
from agent.configuration.records import read_history
from agent.configuration.sync import are_applied, synchronize
from agent.monitoring.overview.model import NodeReport, ReportSection
from agent.monitoring.overview.problems.node import evaluate_node
from tests.unit.agent.configuration.samples import Folder, make_section, put, share

INITIAL = '[share.a]\nkind = "share"\nserver-name = "nas"\npassword = "hunter2"\n'


@pytest.fixture
def applied():
    return []


@pytest.fixture
def section(applied):
    return make_section(apply=lambda value, node: applied.append((node, sorted(value))))


def reboot():
    for path in paths.RUNTIME.rglob("*.json"):
        path.unlink()


def test_a_cluster_without_configuration_is_not_written_to(members, section, applied):
    assert synchronize([section]).revision == 0
    assert (members.cib.texts(), applied) == ({}, [])


def test_a_node_applies_each_value_once_and_again_after_a_boot(members, section, applied):
    change_section(section, put("a", Folder()))
    members.use("node2")
    assert [synchronize([section]).revision for _ in range(2)] == [1, 1]
    assert applied == [("node1", ["a"]), ("node2", ["a"])]
    reboot()
    members.quorate = False
    assert "quorum" in synchronize([section]).waiting
    assert applied[2:] == [("node2", ["a"])]


def test_only_a_changed_section_is_looked_at_again(members, section, monkeypatch):
    sections, looked = [section, other := make_section("other")], []
    for each in sections:
        change_section(each, put("a", Folder()))
    members.use("node2")
    synchronize(sections)
    copies = [paths.STATE / "records" / f"config-section-{each.name}" for each in sections]
    assert are_applied(sections, copies) and not are_applied(sections, [paths.STATE / "records"])
    members.use("node1")
    change_section(other, put("b", Folder()))
    members.use("node2")
    monkeypatch.setattr(
        "agent.configuration.node.apply_section", lambda each, **_: looked.append(each)
    )
    synchronize(sections)
    assert looked == [other] and not are_applied(sections, copies)


def test_a_failing_section_is_retried_and_reported_and_affects_no_other(
    members, section, applied, monkeypatch
):
    failures, retrying = [KeyError("hunter2")] * 2, []

    def apply(value, node):
        if failures:
            raise failures.pop()

    failing = make_section("failing", apply=apply)
    for each in (failing, section):
        change_section(each, put("a", Folder()))
    members.use("node2")
    monkeypatch.setattr("agent.configuration.sync.request_run", retrying.append)
    status = synchronize([failing, section])
    assert applied[-1] == ("node2", ["a"]) and retrying == ["configuration"]
    report = NodeReport(parts={"configuration": ReportSection(value=status.model_dump())})
    [problem] = [x for x in evaluate_node("node2", report, "") if x.name == "node2/unapplied"]
    assert "failing: unexpected KeyError" in problem.what and "hunter2" not in problem.what
    assert synchronize([failing, section]).list_problems() == [] and len(retrying) == 1


def test_nothing_is_applied_before_the_take_over(members, applied):
    section = make_section(
        apply=lambda value, node: applied.append(sorted(value)),
        take_over=lambda value, node: value | {node: Folder()},
    )
    synchronize([section])
    members.use("node2")
    members.quorate = False
    synchronize([section])
    members.quorate = True
    synchronize([section])
    assert applied == [["node1"], ["node1", "node2"]]


def test_the_founder_keeps_its_sections_and_a_joining_node_gets_them(members, section, applied):
    members.standalone = {"node1", "node2"}
    for name in ("node1", "node2"):
        members.use(name)
        change_section(section, put(name, share(password="hunter2")))
    members.standalone = set()
    for name in ("node2", "node1", "node2"):
        members.use(name)
        synchronize([section])
    assert applied[-1] == ("node2", ["node1"])
    assert "[share.node2]" in (paths.STATE / "before-join/share.toml").read_text()
    members.standalone, members.online = {"node2"}, set()
    synchronize([section])
    assert read_section(section)["node1"].password.get_secret_value() == "hunter2"


def test_a_node_fetches_the_secrets_that_it_missed_and_deletes_unused_ones(members, section):
    members.online = {"node1"}
    change_section(section, put("a", share(password="hunter2")))
    members.use("node2")
    members.online = {"node2"}
    assert "a secret is neither" in synchronize([section]).errors[0]
    members.online = {"node1", "node2"}
    assert synchronize([section]).errors == ()
    folder = paths.STATE / "secrets"
    (folder / ("0" * 32)).write_text("old")
    for path in folder.iterdir():
        os.utime(path, (0, 0))
    (folder / ("1" * 32)).write_text("about to be committed")
    synchronize([section])
    assert {path.read_text() for path in folder.iterdir()} == {"hunter2", "about to be committed"}
    assert folder.stat().st_mode & 0o777 == 0o700


def test_an_unconfirmed_change_is_reverted_even_without_quorum(members, applied, monkeypatch):
    section = make_section(
        apply=lambda value, node: applied.append(sorted(value)), confirm_within=lambda old, new: 60
    )
    change_section(section, put("a", Folder()))
    later = time.time() + 61
    monkeypatch.setattr(time, "time", lambda: later)
    members.quorate = False
    synchronize([section])
    assert applied == [["a"], []]
    members.quorate = True
    assert synchronize([section]).revision == synchronize([section]).revision == 2
    assert "unconfirmed" in read_history(members.cib.texts())[-1].summary


def test_a_full_disk_does_not_prevent_the_revert(applied, monkeypatch):
    def fail(*arguments):
        raise OSError(errno.ENOSPC, "No space left on device")

    section = make_section(
        apply=lambda value, node: applied.append(sorted(value)), confirm_within=lambda old, new: 60
    )
    change_section(section, put("a", Folder()))
    later = time.time() + 61
    monkeypatch.setattr(time, "time", lambda: later)
    monkeypatch.setattr("agent.cluster.local_store.write_atomically", fail)
    monkeypatch.setattr("agent.configuration.secrets.transfer.fetch_secrets", fail)
    assert "No space" in synchronize([section]).errors[0]
    assert applied == [["a"], []]


def leave_initial_file(text, section, monkeypatch):
    monkeypatch.setattr(initial, "load_sections", lambda: {section.name: section})
    paths.INITIAL_FILE.parent.mkdir(parents=True, exist_ok=True)
    paths.INITIAL_FILE.write_text(text)


@pytest.mark.parametrize("standalone", [set(), {"node2"}])
def test_the_initial_file_is_applied_once(members, section, applied, monkeypatch, standalone):
    members.use("node2")
    members.standalone = standalone
    leave_initial_file(INITIAL, section, monkeypatch)
    synchronize([section])
    assert applied == [("node2", ["a"])] and not paths.INITIAL_FILE.exists()
    assert read_section(section)["a"].password.get_secret_value() == "hunter2"


def test_the_initial_file_does_not_replace_the_clusters_section(members, section, monkeypatch):
    change_section(section, put("b", Folder()))
    members.use("node2")
    leave_initial_file(INITIAL, section, monkeypatch)
    synchronize([section])
    assert list(read_section(section)) == ["b"]


def test_an_invalid_initial_file_is_reported_and_kept(section, monkeypatch):
    leave_initial_file(INITIAL + "port = 0\n", section, monkeypatch)
    [error] = synchronize([section]).errors
    assert ":5:1: share.a.port" in error and paths.INITIAL_FILE.exists()
