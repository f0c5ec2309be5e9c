"""An engine with a real session and planner, whose actions are only recorded."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from installer import engine as engine_module
from installer.core import medium
from installer.engine import Engine
from installer.execute import target
from installer.execute.executor import PlanExecutor
from installer.plan.model import PlanAction
from installer.report.events import EventReporter
from installer.report.webhook_payload import NodeIdentity
from installer.session.preview import make_progress_steps
from installer.session.protocol import (
    Command,
    SessionStage,
    SetPassword,
    StartInstallation,
    encode_command,
)
from installer.session.session import Session
from tests.unit.installer.session.machines import PASSWORD, FakeMachine

# Only a failure takes so long.
LIMIT = 300.0


@dataclass
class Play:
    """An engine in a thread of its own. did: the kinds of actions; fail_at: one that fails."""

    machine: FakeMachine = field(default_factory=FakeMachine)
    did: list[str] = field(default_factory=list)
    fail_at: str = ""
    news: threading.Condition = field(default_factory=threading.Condition)

    def __post_init__(self) -> None:
        self.session = Session(self.machine, self._publish)
        report = EventReporter()
        self.engine = Engine(
            report, Path("log"), lambda plan: self.session.update(steps=make_progress_steps(plan))
        )
        self.number = 0

    def _publish(self, _topic: str, _text: str) -> None:
        with self.news:
            self.news.notify_all()

    def do(self, action: PlanAction) -> None:
        if action.kind == self.fail_at:
            raise SlipwayError("Device or resource busy", where="/dev/sda", hint="wait")
        self.did.append(action.kind)

    def wait_for(self, stage: SessionStage) -> None:
        with self.news:
            found = self.news.wait_for(lambda: self.session.state.stage == stage, LIMIT)
        assert found, f"{self.session.state.stage} instead of {stage}"

    def wait_for_plan(self) -> str:
        with self.news:
            assert self.news.wait_for(lambda: self.session.state.plan is not None, LIMIT)
        assert self.session.state.plan
        return self.session.state.plan.digest

    def ask(self, command: Command) -> None:

        reply = self.session.answer(1, encode_command(1, command))
        assert b'"error":""' in reply, reply

    def start(self) -> None:
        self.ask(SetPassword.model_validate({"password": PASSWORD}))
        self.ask(StartInstallation(confirmation="erase", digest=self.wait_for_plan()))


@pytest.fixture
def play(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Play]:
    play = Play()
    empty = medium.MediumManifest(version="1", kernel_version="6.12", files={}, folder=tmp_path)
    monkeypatch.setattr(medium, "read_medium_manifest", lambda: empty)
    monkeypatch.setattr(engine_module, "read_inventory", lambda: play.machine.found)
    monkeypatch.setattr(engine_module, "read_live_system_info", lambda: None)
    monkeypatch.setattr(target, "unmount_target", lambda _target: None)
    monkeypatch.setattr(engine_module, "TARGET_DIR", tmp_path / "target")
    monkeypatch.setattr(
        "installer.execute.files.read_node_identity", lambda _root: NodeIdentity("0", {})
    )
    monkeypatch.setattr(PlanExecutor, "root", tmp_path / "target")
    monkeypatch.setattr(PlanExecutor, "_do", lambda _made, action, _progress: play.do(action))
    yield play
