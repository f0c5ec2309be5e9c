"""What [alerts] of the answer file becomes is what the node reads."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.monitoring.alerts import settings
from agent.monitoring.alerts.settings import AlertSettings
from installer.answers.alerts import Alerts
from installer.plan.alerts import plan_alerts_file, serialize_alert_settings
from tests.unit.installer.answers.files import MINIMAL, load

ALL = {
    "mail": ["ops@example.org", "on.call@example.org"],
    "sender": "alerts@example.org",
    "webhook-format": "teams",
    "smarthost": "mail.example.org:587",
    "smarthost-user": "node",
    "smarthost-password": "pass: word",
    "smarthost-fingerprint": ":".join(["AB"] * 32),
    "webhook": "https://chat.example.org/hook?token=1",
    "heartbeat": "https://beat.example.org/2",
}


def test_the_installer_and_the_agent_have_the_same_settings() -> None:
    assert list(Alerts.model_fields) == list(AlertSettings.model_fields)


@pytest.mark.parametrize(
    "given",
    [
        ALL,
        {},
        {"mail": []},
        {"webhook": ALL["webhook"]},
        ALL | {"mail": ["_ops@example.org", "+1@example.org"]},
        ALL | {"smarthost": "2001:db8::1:587"},
        ALL | {"smarthost": "[2001:db8::1]"},
    ],
)
def test_the_node_reads_what_was_answered(given: dict[str, object], tmp_path: Path) -> None:
    table = load(MINIMAL | {"alerts": given}).answer.alerts
    (action,) = plan_alerts_file(table)
    assert (action.kind, action.path) == ("write-secret", "/etc/slipway/alerts.json")
    path = tmp_path / "alerts.json"
    path.write_text(serialize_alert_settings(table)[action.secret].get_secret_value())
    expected = {name.replace("-", "_"): value for name, value in given.items()}
    if "smarthost-fingerprint" in given:
        expected["smarthost_fingerprint"] = "ab" * 32
    assert settings.load(path) == AlertSettings.model_validate(expected)


def test_without_a_table_there_is_no_file() -> None:
    assert load(MINIMAL).answer.alerts is None
    assert (list(plan_alerts_file(None)), serialize_alert_settings(None)) == ([], {})
