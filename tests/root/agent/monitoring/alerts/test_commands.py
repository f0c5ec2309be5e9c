"""`slipway alerts`: changes need quorum and are never lost, and the test shows real replies."""

from __future__ import annotations

import io
import json
import sys
import time

import pytest

from agent.__main__ import dispatch, main
from agent.cluster import local_daemons
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.core import event_log
from agent.core.errors import SlipwayError, TransientError
from agent.monitoring.alerts import operations, section, settings, state
from agent.monitoring.alerts.outbox import Outbox
from agent.monitoring.alerts.settings import AlertSettings
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.monitoring.alerts.servers import submission
from tests.unit.installer.answers.servers import reply, serving

pytestmark = pytest.mark.filterwarnings("ignore:::aiosmtpd")
KEY = settings.Fernet(settings.Fernet.generate_key())


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    """Everything that the commands write on a node that is not a member."""
    own = tmp_path / "node"
    for function in (settings.load, settings.save, settings.load_settings_and_errors):
        monkeypatch.setattr(function, "__defaults__", (own / "alerts.json",))
    monkeypatch.setattr(state, "STATE_DIR", own)
    monkeypatch.setattr(Outbox.__init__, "__defaults__", (own,))
    monkeypatch.setattr(section, "LOCK_PATH", tmp_path / "lock")
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: False)
    return own


@pytest.mark.parametrize(
    "words", ["set mail new@example.org", "silence node2 4h", "silence a --end"]
)
def test_changes_without_quorum_are_refused(words, folder, monkeypatch):
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(state, "has_quorum", lambda: False)
    with pytest.raises(NoQuorumError):
        dispatch(["alerts", *words.split()])
    assert not folder.exists()


def test_a_setting_reaches_dma_at_once(tmp_path):
    (tmp_path / "dma").mkdir()
    dispatch(["alerts", "set", "sender", "a@example.org"])
    dispatch(["alerts", "set", "webhook-format"])
    assert settings.load() == AlertSettings(sender="a@example.org")
    assert "MASQUERADE a@example.org" in (tmp_path / "dma/dma.conf").read_text()


@pytest.fixture
def cluster(members, monkeypatch):
    """The commands run on a member."""
    members.cib = Memory()
    monkeypatch.setattr(state, "select_store", lambda _cluster: members.cib)
    monkeypatch.setattr(settings, "derive_cluster_key", lambda: KEY)
    return members


@pytest.mark.parametrize("is_member", [False, True])
def test_a_setting_is_a_revision(is_member, request, tmp_path, monkeypatch, capsys):
    if is_member:
        request.getfixturevalue("cluster")
    old, url = tmp_path / "old.toml", "https://example.org/hunter2"
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(url.encode())))
    dispatch(["alerts", "set", "webhook"])
    capsys.readouterr()
    dispatch(["config", "export", "alerts"])
    old.write_text(capsys.readouterr().out)
    for _ in range(2):
        dispatch(["alerts", "set", "mail", "ops@example.org"])
    with pytest.raises(SlipwayError, match="another change of the configuration"):
        dispatch(["config", "apply", "--yes", "--if-revision", "1", str(old)])
    assert settings.load() == AlertSettings(mail=("ops@example.org",), webhook=url)
    capsys.readouterr()
    dispatch(["config", "history", "--json"])
    summaries = [each["summary"] for each in json.loads(capsys.readouterr().out)]
    assert summaries == ["change the alert setting webhook", "change the alert setting mail"]
    dispatch(["config", "history", "1"])
    shown = capsys.readouterr().out
    assert "webhook =" in shown and "hunter2" not in shown
    dispatch(["config", "revert", "1", "--yes"])
    assert settings.load() == AlertSettings(webhook=url)


def test_a_change_of_a_member_with_0_4_0_is_kept(cluster, monkeypatch):
    replace_setting, theirs = settings.replace_setting, AlertSettings(smarthost="relay")

    def replace_too_late(*arguments):
        monkeypatch.setattr(settings, "replace_setting", replace_setting)
        settings.publish(cluster.cib, theirs, KEY)
        return replace_setting(*arguments)

    monkeypatch.setattr(settings, "replace_setting", replace_too_late)
    dispatch(["alerts", "set", "mail"])
    both = AlertSettings(smarthost="relay", mail=())
    assert settings.decrypt(cluster.cib.texts(), KEY) == settings.load() == both

    # This node has applied the same value of the section before.
    settings.publish(cluster.cib, theirs, KEY)
    settings.save(theirs)
    dispatch(["alerts", "set", "mail"])
    assert settings.load() == both


def test_the_first_settings_of_a_cluster_do_not_replace_a_change(cluster):
    seen = cluster.cib.texts()
    dispatch(["alerts", "set", "mail"])
    settings.save(AlertSettings())
    settings.publish_own(cluster.cib, seen, KEY)
    assert settings.decrypt(cluster.cib.texts(), KEY) == AlertSettings(mail=())


def test_a_node_that_is_still_joining_changes_nothing(cluster, folder):
    cluster.standalone = {"node1"}
    with pytest.raises(TransientError, match="has not finished joining"):
        dispatch(["alerts", "set", "mail"])
    assert not folder.exists()


def test_resetting_an_invalid_setting_repairs_the_file(folder):
    folder.mkdir()
    (folder / "alerts.json").write_text('{"sender": "a", "smarthost": "relay"}')
    dispatch(["alerts", "set", "sender"])
    assert settings.load_settings_and_errors() == (AlertSettings(smarthost="relay"), ())


def test_a_silence_begins_and_ends():
    for words in ("node1 1h", "node2 1h", "node1 --end"):
        dispatch(["alerts", "silence", *words.split()])
    assert list(state.parse_alert_state(state.open_local_store().texts()).silences) == ["node2"]


def interrupt_once(cib, other_writer):
    """Another member writes between this member's read and its write."""

    def texts():
        del cib.texts
        stale = cib.texts()
        other_writer()
        return stale

    cib.texts = texts


def test_concurrent_silences_are_all_kept():
    cib = Memory()
    interrupt_once(cib, lambda: state.set_silence(cib, "node1", 50, 0))
    state.set_silence(cib, "node2", 60, 0)
    assert state.parse_alert_state(cib.texts()).silences == {"node1": 50, "node2": 60}


def test_the_test_shows_what_each_server_answers(tmp_path, capsys):
    with submission(tmp_path) as mail, serving(reply(200, b"ok"), reply(404, b"no hook")) as hook:
        url = f"http://127.0.0.1:{hook.port}/"
        settings.save(mail.settings(webhook=url, sender=""))
        assert dispatch(["alerts", "test"]) == 1
        first = capsys.readouterr().out
        settings.save(mail.settings(webhook=url))
        assert dispatch(["alerts", "test"]) == 1
        second = capsys.readouterr().out
    assert "mail: failed" in first and "553 5.7.1" in first and "alerts set sender" in first
    assert "webhook: sent: 127.0.0.1 responded with HTTP status 200: ok" in first
    assert "mail: sent" in second and "Queued as 42" in second and "404: no hook" in second


@pytest.mark.parametrize("secret, status", [("https://example.org/hunter2", 0), ("hunter2", 1)])
def test_a_secret_is_neither_audited_nor_shown(secret, status, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(event_log, "FOLDER", tmp_path / "history")
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(f"{secret}\n".encode())))
    assert main(["alerts", "set", "webhook"]) == status
    assert main(["alerts", "set", "webhook", secret]) == 1
    assert main(["alerts", "show", "--json"]) == 0
    [event] = event_log.read_events(time.time(), event_log.FOLDER)
    assert event.what.startswith("slipway alerts set key=webhook")
    assert "hunter2" not in event.what + "".join(capsys.readouterr())
    assert settings.load().webhook == ("" if status else secret)


def test_a_request_with_a_secret_among_its_logged_values_is_invalid():
    with pytest.raises(SlipwayError, match="secrets belong in `secret`"):
        operations.SettingRequest(key="webhook", values=["https://example.org/hunter2"])
