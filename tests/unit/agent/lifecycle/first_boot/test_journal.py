"""The journal on disk: what is kept, what is left alone, what happens to a damaged one."""

from __future__ import annotations

import errno
from pathlib import Path

import pytest

from agent.lifecycle.first_boot import journal
from agent.lifecycle.first_boot.journal import StepJournal, StepRecord


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "journal.json"


def test_an_unknown_step_is_pending(path: Path) -> None:
    assert StepJournal(path).record("storage") == StepRecord()
    assert StepRecord().state == "pending"


def test_every_change_is_on_disk_at_once(path: Path) -> None:
    journal = StepJournal(path)
    journal.begin("storage", "abc")
    begun = StepJournal(path).record("storage")
    assert (begun.state, begun.input, begun.acted, begun.unfinished) == (
        "in progress",
        "abc",
        1,
        True,
    )
    assert begun.started is not None and begun.finished is None
    journal.acted("storage")
    assert not StepJournal(path).record("storage").unfinished
    journal.done("storage", "abc", 1.23456, 2, "a note")
    done = StepJournal(path).record("storage")
    assert (done.state, done.seconds, done.attempts, done.reason) == ("done", 1.235, 2, "a note")
    assert done.finished is not None and done.finished >= begun.started


def test_acts_are_counted_over_the_life_of_the_node(path: Path) -> None:
    for _ in range(3):
        StepJournal(path).begin("storage", "abc")
    assert StepJournal(path).record("storage").acted == 3


def test_a_full_disk_does_not_end_the_agent(
    path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def full(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(journal, "write_atomically", full)
    memory = journal.StepJournal(path)
    memory.begin("network", "1")
    assert memory.record("network").state == "in progress"
    assert "No space left on device" in caplog.text


def test_a_step_that_stays_done_keeps_its_record(path: Path) -> None:
    journal = StepJournal(path)
    journal.begin("storage", "abc")
    journal.done("storage", "abc", 5.0, 1, "")
    before = path.read_bytes()
    journal.done("storage", "abc", 0.1, 1, "")
    assert path.read_bytes() == before
    journal.done("storage", "other input", 0.1, 1, "")
    assert StepJournal(path).record("storage").input == "other input"


def test_a_failed_try_forgets_neither_the_input_nor_the_interruption(path: Path) -> None:
    journal = StepJournal(path)
    journal.begin("storage", "abc")
    journal.failed("storage", "failed", 1.0, 3, "no bus")
    record = StepJournal(path).record("storage")
    assert (record.state, record.reason, record.attempts) == ("failed", "no bus", 3)
    assert (record.input, record.unfinished, record.acted) == ("abc", True, 1)


@pytest.mark.parametrize("content", ["", "{", '{"schema_version": 2, "steps": {}}'])
def test_a_damaged_journal_is_put_aside(path: Path, content: str) -> None:
    path.write_text(content)
    journal = StepJournal(path)
    assert journal.record("storage") == StepRecord()
    assert path.with_suffix(".damaged").read_text() == content
    journal.begin("storage", "abc")
    assert StepJournal(path).record("storage").acted == 1


def test_only_root_reads_it(path: Path) -> None:
    StepJournal(path).begin("storage", "abc")
    assert path.stat().st_mode & 0o077 == 0
