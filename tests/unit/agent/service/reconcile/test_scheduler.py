"""When reconcilers run, with real processes and inotify, and a clock that the test moves."""

import os
import select
import time

import pytest

from agent.core import hints
from agent.core.errors import SlipwayError, TransientError
from agent.monitoring.overview.model import NodeReport, ReportSection
from agent.monitoring.overview.problems.node import evaluate_node
from agent.service.reconcile import runs, scheduler
from agent.service.reconcile.model import Reconciler
from agent.service.reconcile.scheduler import Scheduler


class Node:
    def __init__(self, folder):
        self.folder, self.now, self.children = folder, 0.0, []

    def make(self, name, work=lambda: None, **settings):
        def repair():
            with (self.folder / f"{name}.runs").open("a") as runs:
                runs.write("x")
            return work()

        return Reconciler(name, repair, **settings)

    def start(self, *reconcilers):
        self.scheduler = Scheduler(reconcilers, lambda: self.now)

    def advance(self, seconds, *, wait=True):
        self.scheduler.run_due()
        self.now += seconds
        self.scheduler.run_due()
        while wait and self.children:
            self.reap()

    def reap(self, index=-1):
        pid, status = os.waitpid(self.children.pop(index), 0)
        self.scheduler.note_exit(pid, os.waitstatus_to_exitcode(status))

    def count(self, name):
        path = self.folder / f"{name}.runs"
        return path.stat().st_size if path.exists() else 0


@pytest.fixture
def node(tmp_path, monkeypatch):
    made, start = Node(tmp_path), scheduler.start_child
    monkeypatch.setattr(hints, "FOLDER", tmp_path / "state")
    monkeypatch.setattr(scheduler, "log_as_unit", lambda _unit: None)
    monkeypatch.setattr(
        scheduler,
        "start_child",
        lambda work: made.children.append(start(work)) or made.children[-1],
    )
    return made


def test_it_runs_at_the_start_on_a_hint_and_periodically(node, tmp_path):
    watched = tmp_path / "not/yet"
    node.start(node.make("a", inputs=(watched,), period=100))
    node.advance(0)
    node.advance(50)
    assert node.count("a") == 1
    for number, change in enumerate(
        (
            lambda: watched.mkdir(parents=True),
            lambda: (watched / "file").write_text("new"),
            lambda: (watched / "file").unlink(),
            lambda: hints.request_run("a"),
        ),
        2,
    ):
        change()
        assert select.select([node.scheduler], [], [], 5)[0]
        node.advance(0.1)
        assert node.count("a") == number
    (watched / ".temporary").write_text("")
    (watched.parent / "other").write_text("")
    node.advance(99)
    assert node.count("a") == 5
    node.advance(2)
    assert node.count("a") == 6


def test_a_change_during_a_run_causes_another(node, tmp_path):
    key, derived = tmp_path / "key", tmp_path / "derived"

    def derive():
        derived.write_text(key.read_text())
        if key.read_text() == "old":
            key.write_text("new")

    key.write_text("old")
    node.start(node.make("a", derive, inputs=(key,)))
    node.advance(0)
    assert derived.read_text() == "old"
    node.advance(0.1)
    assert derived.read_text() == "new"


def test_a_hint_limits_the_run_to_what_has_changed(node, tmp_path):
    watched, seen = tmp_path / "watched", tmp_path / "seen"
    watched.mkdir()

    def update(changed):
        seen.write_text(" ".join(sorted(path.name for path in changed)))
        return ["quorum"] if watched / "bad" in changed else []

    def change(*names, after=0):
        node.advance(after)
        for name in names:
            (watched / name).write_text("")
        node.advance(0.1)
        return node.count("a"), seen.read_text()

    node.start(node.make("a", inputs=(watched,), update=update, period=100))
    assert change("x", "y") == (1, "x y")
    assert change("z", after=90) == (1, "z")
    # Hints do not postpone the periodic comparison.
    assert change(after=11) == (2, "z")
    assert change("bad") == (2, "bad")
    assert change("x") == (3, "bad")
    assert change("y") == (3, "y")
    hints.request_run("a")
    assert change("x") == (4, "y")


def test_one_that_hangs_delays_no_other_and_is_killed(node):
    node.start(node.make("slow", lambda: time.sleep(600), timeout=50), node.make("b", period=10))
    for seconds in (0, 11, 11):
        node.advance(seconds, wait=False)
        node.reap()
    assert node.count("b") == 3 and len(node.children) == 1
    node.advance(30)
    assert node.children == []


def test_it_waits_for_its_files(node, tmp_path):
    node.start(node.make("a", needs=(tmp_path / "member",)))
    node.advance(500)
    assert node.count("a") == 0
    (tmp_path / "member").touch()
    node.advance(0.1)
    assert node.count("a") == 1


def test_a_wait_is_retried_steadily_and_a_failure_less_and_less_often(node):
    def fail():
        raise SlipwayError("no")

    node.start(node.make("waits", lambda: ["quorum"], retry=10), node.make("fails", fail, retry=10))
    for seconds in (0, *[10] * 7):
        node.advance(seconds)
    assert (node.count("waits"), node.count("fails")) == (8, 4)


def test_a_run_is_a_difference_only_if_it_lasts(node, monkeypatch):
    seen = []

    def repair():
        seen.append(runs.read_difference(reconciler))
        node.now += runs.USUAL_RUN_SECONDS
        seen.append(runs.read_difference(reconciler).reason)

    reconciler = node.make("members", repair)
    monkeypatch.setattr(runs, "_read_uptime", lambda: int(node.now))
    runs.run_once(reconciler)
    assert seen == [None, runs.UNFINISHED]


def test_a_difference_that_lasts_is_an_alert(node, monkeypatch):
    errors = [TransientError("the key is missing")] * 2

    def repair():
        if errors:
            raise errors.pop()

    def list_alerts():
        found = [x.model_dump() for x in [runs.read_difference(reconciler)] if x]
        report = NodeReport(
            parts={"reconcilers": ReportSection(value={"differences": found})}, heard=0
        )
        return [x.what for x in evaluate_node("node1", report, "online") if "/reconcile" in x.name]

    reconciler = node.make("members", repair)
    monkeypatch.setattr(runs, "_read_uptime", lambda: int(node.now))
    runs.run_once(reconciler)
    assert list_alerts() == []
    node.now += runs.LASTING_SECONDS
    runs.run_once(reconciler)
    assert list_alerts() == ["node1: the reconciler members does not succeed: the key is missing"]
    runs.run_once(reconciler)
    assert list_alerts() == []
