"""The audit log records every change, successful or failed, and no secret."""

from contextlib import suppress

import pytest

from agent.__main__ import main
from agent.commands.events import format_event
from agent.core import audit, caller, event_log
from agent.core.caller import Caller, Role
from agent.core.errors import SlipwayError
from agent.core.operation import ChangeRequest, Operation, Plan
from agent.runtime.tasks.runner import run_audited


class Remove(ChangeRequest):
    name: str


@pytest.fixture
def log(tmp_path, monkeypatch):
    """Redirects the log of a session of root, and returns a function that reads it."""
    (tmp_path / "loginuid").write_text("0")
    folder = tmp_path / "history"
    monkeypatch.setattr(event_log, "FOLDER", folder)
    monkeypatch.setattr(caller, "LOGIN_UID", tmp_path / "loginuid")
    monkeypatch.setattr(caller, "CGROUP", tmp_path / "cgroup")
    return lambda: [(each.kind, each.who, each.what) for each in event_log.read_events(0, folder)]


def remove(name="web", *, error=None, changes=True, dry_run=False, who=None):
    def function(request: Remove) -> Plan:
        if error:
            raise error
        return Plan()

    operation = Operation("container.remove", function, Role.ADMINISTRATOR, changes, False, None)
    run_audited(operation, Remove(name=name, dry_run=dry_run), who or caller.identify_process())


@pytest.mark.parametrize("name", ["web", "test", "status", "list", "show", "kit", "--dry-run"])
def test_a_change_is_recorded_whatever_its_object_is_called(log, name):
    remove(name)
    assert log() == [("done", "root", f"slipway container remove name={name}")]


def test_queries_and_dry_runs_are_not_recorded(log):
    remove(changes=False)
    remove(dry_run=True)
    assert log() == []


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        (SlipwayError("there is no container web\ndetails"), "there is no container web"),
        (OSError(28, "No space left on device"), "No space left on device"),
        (KeyboardInterrupt(), "interrupted"),
        (ValueError("secret"), "ValueError"),
    ],
)
def test_a_failed_change_is_recorded_with_its_reason(log, error, reason):
    with suppress(type(error)):
        remove(error=error)
    assert log() == [("failed", "root", f"slipway container remove name=web ({reason})")]


def test_roots_command_line_is_recorded(log):
    assert main(["task", "cancel", "node1-0123abcd"]) == 1
    ((kind, who, what),) = log()
    assert (kind, who) == ("failed", "root")
    assert what.startswith("slipway task cancel node1-0123abcd (")


def test_a_failure_is_shown_as_one():
    event = {"time": 0, "kind": "failed", "who": "root", "what": "slipway ha enable"}
    assert format_event(event).endswith("root: failed: slipway ha enable")


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("upgrade start --from https://admin:hunter2@example.org/releases", "it failed"),
        ("upgrade start", "https://admin:hunter2@example.org does not respond"),
        ("container remove \x1b[2J" + "x" * 5000, "no such container \x1b[2J"),
    ],
)
def test_no_password_or_control_character_is_recorded(log, command, error):
    with suppress(OSError):
        remove(error=OSError(5, error), who=Caller("root", Role.ROOT, command))
    ((_, _, what),) = log()
    assert "hunter2" not in what and what.isprintable()
    assert len(what) < audit.MAX_CALL_CHARACTERS + 100


@pytest.mark.parametrize(
    "command",
    [
        "join hunter2",
        "alerts set smarthost-password hunter2",
        "container exec web -- login hunter2",
    ],
)
def test_a_secret_argument_is_not_recorded(log, command):
    assert main(command.split()) == 1
    assert "hunter2" not in str(log())


@pytest.mark.parametrize(
    ("unit", "recorded"), [("cleanup.service", True), ("slipway-guests.service", False)]
)
def test_a_sites_service_is_recorded_but_not_slipways_own(log, tmp_path, unit, recorded):
    (tmp_path / "loginuid").write_text(str(caller.NO_LOGIN_UID))
    (tmp_path / "cgroup").write_text(f"0::/system.slice/{unit}\n")
    remove()
    assert log() == [("done", unit, "slipway container remove name=web")] * recorded


def test_the_login_user(tmp_path):
    login = tmp_path / "loginuid"
    assert caller.read_login_user(login) == ""
    for text, user in (("0", "root"), ("3999999", "3999999"), (str(caller.NO_LOGIN_UID), "")):
        login.write_text(text)
        assert caller.read_login_user(login) == user
