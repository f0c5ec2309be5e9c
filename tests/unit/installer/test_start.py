"""How the live system ends when there is nothing to install."""

from __future__ import annotations

from pathlib import Path

import pytest

from installer import start
from installer.answers.fetch import BootFromDiskRequested
from installer.core import medium
from installer.report.events import Event, EventReporter
from installer.session.session import Session
from tests.unit.installer.session.machines import FakeMachine


def test_a_machine_whose_node_stays_restarts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def find_answer(_report: object) -> None:
        raise BootFromDiskRequested("this machine has a node")

    empty = medium.MediumManifest(version="1", kernel_version="6.12", files={}, folder=tmp_path)
    monkeypatch.setattr(medium, "read_medium_manifest", lambda: empty)
    monkeypatch.setattr(start, "find_answer", find_answer)
    machine, told = FakeMachine(), list[Event]()
    session = Session(machine, lambda _topic, _text: None)
    assert start._run(EventReporter([told.append]), session, unattended=False) == 0
    assert machine.done == ["leave reboot"]
    assert "has a node" in told[-1].text
    # The server would take it for an installation that has failed.
    assert not [event for event in told if event.phase == "failure"]
