"""The audit log records every change, successful or failed, and no secret."""

from __future__ import annotations

import argparse
from contextlib import suppress
from functools import partial

import pytest

from agent import __main__ as program
from agent.commands.events import format_event
from agent.core import audit, event_log
from agent.core.errors import SlipwayError


@pytest.fixture
def log(tmp_path, monkeypatch):
    """Redirects the log of a session of root, and returns a function that reads it."""
    (tmp_path / "loginuid").write_text("0")
    folder = tmp_path / "history"
    record = partial(audit.record_command, folder=folder, login=tmp_path / "loginuid")
    monkeypatch.setattr(audit, "record_command", record)
    monkeypatch.setattr(audit, "CGROUP", tmp_path / "cgroup")
    return lambda: [(each.kind, each.who, each.what) for each in event_log.read_events(0, folder)]


@pytest.mark.parametrize("name", ["web", "test", "status", "list", "show", "kit", "events"])
@pytest.mark.parametrize(
    "command", ["container remove {}", "migrate {} node2", "backup restore {}", "cluster remove {}"]
)
def test_a_change_is_recorded_whatever_its_object_is_called(log, command, name):
    audit.record_command(command.format(name).split())
    assert log() == [("done", "root", f"slipway {command.format(name)}")]


@pytest.mark.parametrize(
    "command", ["guest list", "cluster address show", "maintenance on node2 --dry-run"]
)
def test_a_query_is_not_recorded(log, command):
    audit.record_command(command.split())
    assert log() == []


def test_every_read_only_command_exists():
    for path in audit.READ_ONLY:
        parser = program.make_parser(path.split()[0])
        for word in path.split():
            (commands,) = (x for x in parser._actions if isinstance(x, argparse._SubParsersAction))
            assert word in commands.choices, path
            parser = commands.choices[word]


@pytest.mark.parametrize(
    ("outcome", "reason"),
    [
        (SlipwayError("there is no container web\ndetails"), "there is no container web"),
        (OSError(28, "No space left on device"), "No space left on device"),
        (KeyboardInterrupt(), "interrupted"),
        (ValueError("secret"), "ValueError"),
        (3, "exit status 3"),
    ],
)
def test_a_failed_change_is_recorded_with_its_reason(log, monkeypatch, outcome, reason):
    def dispatch(_words):
        if isinstance(outcome, BaseException):
            raise outcome
        return outcome

    monkeypatch.setattr(program, "dispatch", dispatch)
    with suppress(ValueError):
        program.main(["container", "remove", "web"])
    assert log() == [("failed", "root", f"slipway container remove web ({reason})")]


def test_a_failure_is_shown_as_one():
    event = {"time": 0, "kind": "failed", "who": "root", "what": "slipway ha enable"}
    assert format_event(event).endswith("root: failed: slipway ha enable")


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("join hunter2", ""),
        ("join hunter2", "the token is damaged"),
        ("alerts set smarthost-password hunter2", "it is a secret"),
        ("upgrade start --from https://admin:hunter2@example.org/releases", ""),
        ("upgrade start", "https://admin:hunter2@example.org does not respond"),
        ("container remove \x1b[2J", "no such container"),
    ],
)
def test_no_secret_or_control_character_is_recorded(log, command, error):
    audit.record_command(command.split(), error=error)
    ((_, _, what),) = log()
    assert "hunter2" not in what and what.isprintable()


@pytest.mark.parametrize(
    ("unit", "recorded"), [("cleanup.service", True), ("slipway-guests.service", False)]
)
def test_a_sites_service_is_recorded_but_not_slipways_own(log, tmp_path, unit, recorded):
    (tmp_path / "loginuid").write_text(str(audit.NO_LOGIN_UID))
    (tmp_path / "cgroup").write_text(f"0::/system.slice/{unit}\n")
    audit.record_command(["ha", "enable"])
    assert log() == [("done", unit, "slipway ha enable")] * recorded


def test_the_login_user(tmp_path):
    login = tmp_path / "loginuid"
    assert audit.read_login_user(login) == ""
    for text, user in (("0", "root"), ("3999999", "3999999"), (str(audit.NO_LOGIN_UID), "")):
        login.write_text(text)
        assert audit.read_login_user(login) == user
