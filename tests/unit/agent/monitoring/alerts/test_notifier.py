"""People hear of each thing once: whoever leads, whatever fails. The web server is a real one."""

from __future__ import annotations

import json
import logging
from collections.abc import Sequence
from dataclasses import dataclass, field
from email import message_from_bytes, policy
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from agent.cluster.local_store import LocalRecordStore
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed
from agent.core.event_log import read_events
from agent.monitoring.alerts import mail, settings, state
from agent.monitoring.alerts.notifier import CONFIRMATION_DELAY, Notifier, build_channels
from agent.monitoring.alerts.outbox import Outbox
from agent.monitoring.alerts.settings import AlertSettings
from agent.monitoring.overview.model import Overview, Problem
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.monitoring.overview.world import overview
from tests.unit.installer.answers.servers import reply, serving

FULL = Problem(
    name="node1/storage/local/space", level="warning", what="local is full", node="node1"
)
OFF = Problem(name="node3/member", level="danger", what="node3 is offline", node="node3")


@dataclass
class Sendmail:
    """What is given to sendmail, while it works."""

    got: list[Any] = field(default_factory=list)
    works: bool = True

    def __call__(self, argv: Sequence[str], input: bytes, timeout: float) -> None:
        if not self.works:
            raise CommandFailed(tuple(argv), 75, "no space")
        self.got.append((argv[3:], message_from_bytes(input, policy=policy.default)))


@pytest.fixture
def sendmail(monkeypatch: pytest.MonkeyPatch) -> Sendmail:
    program = Sendmail()
    monkeypatch.setattr(mail, "run", program)
    return program


class Members:
    """Some members, each with files of its own, and what is wrong for all of them."""

    def __init__(self, folder: Path, chosen: AlertSettings) -> None:
        self.folder, self.chosen = folder, chosen
        self.cib = Memory()
        self.wrong: list[Problem] = []
        self.soon: list[Problem] | None = None

    def look(self) -> Overview:
        return overview().model_copy(update={"problems": tuple(self.wrong)})

    def teller(self, name: str) -> Notifier:
        files = LocalRecordStore(self.folder / name)
        outbox = Outbox(self.folder / name / "outbox")
        return Notifier(
            name,
            self.look,
            files,
            outbox,
            self.folder / name / "history",
            self.folder / "slipway.prom",
            sleep=self.sleep,
        )

    def sleep(self, seconds: float) -> None:
        assert seconds == CONFIRMATION_DELAY
        self.wrong, self.soon = self.wrong if self.soon is None else self.soon, None

    def minute(self, now: float, leader: str = "node1", *, alone: bool = False) -> None:
        """What `round` does, on a node that was just started."""
        teller = self.teller(leader)
        place = teller.files if alone else self.cib
        teller.speak(place, place.texts(), self.chosen, now)
        if not alone:
            state.delete_alert_state(teller.files)
        teller.outbox.flush(build_channels(self.chosen))


def titles(sendmail: Sendmail) -> list[str]:
    return [message["Subject"] for _, message in sendmail.got]


def test_who_takes_over_repeats_nothing(tmp_path: Path, sendmail: Sendmail) -> None:
    members = Members(tmp_path, AlertSettings(mail=("root", "ops@example.org")))
    members.minute(0)
    members.wrong = [FULL]
    members.minute(60)
    members.wrong = [FULL, OFF]
    for now, leader in ((120, "node2"), (180, "node1"), (240, "node2")):
        members.minute(now, leader)
    members.wrong = [OFF]
    members.minute(300, "node1")
    assert titles(sendmail) == [
        "node1: local is full",
        "node1: node3 is offline",
        "node1: resolved: local is full",
    ]
    to, message = sendmail.got[1]
    assert (
        to == ["root", "ops@example.org"] and "critical: node3 is offline" in message.get_content()
    )


def test_while_mail_fails_everything_waits_and_comes_once(
    tmp_path: Path, sendmail: Sendmail
) -> None:
    members = Members(tmp_path, AlertSettings())
    sendmail.works, members.wrong = False, [FULL]
    for now in range(0, 3600, 60):
        members.minute(now)
        members.wrong = [FULL] if now < 1800 else [FULL, OFF]
    assert sendmail.got == []
    sendmail.works = True
    members.minute(3600)
    members.minute(3660)
    assert titles(sendmail) == ["node1: local is full", "node1: node3 is offline"]


def test_what_passes_in_a_moment_is_no_news(tmp_path: Path, sendmail: Sendmail) -> None:
    members = Members(tmp_path, AlertSettings())
    members.wrong, members.soon = [OFF], []
    members.minute(0)
    members.wrong = [FULL]
    members.minute(60)
    members.wrong, members.soon = [], [FULL]
    members.minute(120)
    assert titles(sendmail) == ["node1: local is full"]
    members.wrong = []
    members.minute(180)
    assert titles(sendmail)[1:] == ["node1: resolved: local is full"]


def test_without_quorum_each_speaks_and_later_one(tmp_path: Path, sendmail: Sendmail) -> None:
    members = Members(tmp_path, AlertSettings())
    members.wrong = [OFF]
    for name in ("node1", "node2"):
        members.minute(0, name, alone=True)
        members.minute(60, name, alone=True)
    assert len(sendmail.got) == 2
    members.wrong = []
    members.minute(120, "node1")
    assert titles(sendmail)[2:] == ["node1: resolved: node3 is offline"]
    members.minute(180, "node1")
    assert len(sendmail.got) == 3


def test_a_web_server_that_was_away_gets_all_once_and_in_order(
    tmp_path: Path, sendmail: Sendmail, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    with serving(reply(503), reply(503), reply(200)) as server:
        url = f"http://127.0.0.1:{server.port}/hook?token=s3cret"
        members = Members(tmp_path, AlertSettings(mail=(), webhook=url))
        members.wrong = [FULL]
        members.minute(0)
        members.wrong = [FULL, OFF]
        for now in (60, 120, 180):
            members.minute(now)
    said = [json.loads(each.body) for each in server.asked]
    assert [each["title"].partition(": ")[2] for each in said] == [
        *["local is full"] * 3,
        "node3 is offline",
    ]
    assert "node3 is offline" in said[-1]["text"] and said[-1]["priority"] == 8
    assert "127.0.0.1 responded with HTTP status 503" in caplog.text
    assert "s3cret" not in caplog.text
    assert sendmail.got == []


def test_the_heart_beats_while_nothing_is_urgent(tmp_path: Path, sendmail: Sendmail) -> None:
    with serving(reply(200)) as server:
        url = f"http://127.0.0.1:{server.port}/beat"
        members = Members(tmp_path, AlertSettings(heartbeat=url))
        for now, wrong in ((0, []), (60, [FULL]), (120, [OFF]), (180, [OFF]), (240, [])):
            members.wrong = wrong
            members.minute(now)
        before = state.parse_alert_state(members.cib.texts())
        after = before.model_copy(update={"silences": {"node3": 900.0}})
        state.save_alert_state(members.cib, before, after)
        members.wrong = [OFF]
        members.minute(300)
    assert [(each.method, each.path) for each in server.asked] == [("GET", "/beat")] * 4


def test_what_was_wrong_is_remembered_where_it_was_told(tmp_path: Path, sendmail: Sendmail) -> None:
    members = Members(tmp_path, AlertSettings())
    for now, wrong in ((100, [FULL]), (160, [FULL, OFF]), (220, [FULL])):
        members.wrong = wrong
        members.minute(now)
    found = read_events(300, tmp_path / "node1/history")
    assert [(event.time, event.kind, event.what) for event in found] == [
        (100, "warning", "local is full"),
        (160, "danger", "node3 is offline"),
        (220, "over", "node3 is offline"),
    ]


def test_what_lasts_costs_the_cluster_no_write(tmp_path: Path, sendmail: Sendmail) -> None:
    members = Members(tmp_path, AlertSettings())
    members.wrong = [FULL]
    members.minute(0)
    before = members.cib.texts()
    assert json.loads(before[state.ACTIVE_ALERTS.name])[FULL.name]["since"] == 0

    def refuse(name: str, text: str) -> None:
        raise AssertionError(f"{name} was written: {text}")

    members.cib.replace = refuse  # type: ignore[method-assign]
    members.wrong = [FULL.model_copy(update={"what": "local is fuller"})]
    members.minute(60)
    assert members.cib.texts() == before


def test_a_failure_with_several_lines_is_one_subject(tmp_path, sendmail):
    members = Members(tmp_path, AlertSettings())
    members.wrong = [FULL.model_copy(update={"what": "backup failed\n  No space left"})]
    members.minute(0)
    assert titles(sendmail) == ["node1: backup failed No space left"]


def test_a_stuck_outbox_stops_the_heartbeat(tmp_path, sendmail):
    with serving(reply(200)) as server:
        members = Members(tmp_path, AlertSettings(heartbeat=f"http://127.0.0.1:{server.port}/"))
        members.wrong, beats = [FULL], []
        for now in (0, 240, 300, 360, 420):
            sendmail.works = now >= 360
            members.minute(now)
            beats.append(len(server.asked))
    assert beats == [1, 2, 2, 2, 3]


def test_a_damaged_record_stops_no_alert(tmp_path, sendmail):
    members = Members(tmp_path, AlertSettings())
    members.cib.kept, members.wrong = {
        state.ACTIVE_ALERTS.name: "{",
        state.SILENCES.name: "[1]",
    }, [OFF]
    members.minute(0)
    assert titles(sendmail) == ["node1: node3 is offline"]


def test_a_node_that_cannot_write_alerts_once(tmp_path, sendmail):
    members = Members(tmp_path, AlertSettings())
    members.wrong = [FULL]
    (tmp_path / "node1").write_text("no file can be created below this one")
    teller = members.teller("node1")
    for now in (0, 60):
        with pytest.raises(OSError):
            teller.speak(teller.files, {}, members.chosen, now)
    assert titles(sendmail) == ["node1: local is full"]


def test_what_waits_is_sent_when_the_cluster_cannot_be_read(tmp_path, sendmail, monkeypatch):
    members = Members(tmp_path, AlertSettings())
    members.wrong, sendmail.works = [OFF], False
    members.minute(0)
    teller, sendmail.works = members.teller("node1"), True
    monkeypatch.setattr(settings, "load", AlertSettings)
    monkeypatch.setattr(teller, "role", Mock(side_effect=CommandFailed(("crm_mon",), 1, "")))
    with pytest.raises(CommandFailed):
        teller.round(60, ClusterSnapshot())
    assert titles(sendmail) == ["node1: node3 is offline"]


def test_a_silence_that_is_set_during_a_round_is_kept(tmp_path, sendmail):
    members = Members(tmp_path, AlertSettings())
    state.set_silence(members.cib, "expired", 10, 0)
    stale = members.cib.texts()
    state.set_silence(members.cib, "node2", 900, 60)
    members.teller("node1").speak(members.cib, stale, members.chosen, 60)
    assert state.parse_alert_state(members.cib.texts()).silences == {"node2": 900}
