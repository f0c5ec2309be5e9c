"""The notification settings as a section of the configuration."""

from __future__ import annotations

from functools import partial

import pytest
from cryptography.fernet import Fernet

from agent.configuration import change_section
from agent.configuration.document import format_document
from agent.configuration.store import read_snapshot
from agent.configuration.values import dump_value, parse_value
from agent.core.errors import SlipwayError
from agent.monitoring.alerts import section, settings, state
from agent.monitoring.alerts.section import SECTION
from agent.monitoring.alerts.settings import AlertSettings

KEY = Fernet(Fernet.generate_key())
WEBHOOK = "https://hooks.example.org/hunter2"


@pytest.fixture(autouse=True)
def own_files(members, monkeypatch, tmp_path):
    for name in ("load", "save"):
        monkeypatch.setattr(settings, name, partial(getattr(settings, name), path=tmp_path / "a"))
    monkeypatch.setattr(settings, "derive_cluster_key", lambda: KEY)
    monkeypatch.setattr(section, "LOCK_PATH", tmp_path / "lock")
    monkeypatch.setattr(section, "configure_mailer", lambda _: None)
    monkeypatch.setattr(state, "select_store", lambda _cluster: state.open_local_store())


def export():
    return format_document({"alerts": dump_value(SECTION, read_snapshot().read(SECTION))})


def replace(table):
    return change_section(SECTION, lambda _: parse_value(SECTION, table))


def test_the_released_record_holds_the_value(members):
    settings.publish(members.cib, AlertSettings(webhook=WEBHOOK, webhook_format="ntfy"), KEY)
    assert export() == '[alerts]\nwebhook = "(secret)"\nwebhook-format = "ntfy"\n'
    assert change_section(SECTION, lambda same: same).difference == ()
    change = replace({"mail": [], "heartbeat": WEBHOOK})
    assert settings.decrypt(members.cib.texts(), KEY) == AlertSettings(mail=(), heartbeat=WEBHOOK)
    assert "hunter2" not in repr(change)


def test_a_standalone_node_has_the_value_in_its_file(members):
    members.standalone = {"node1"}
    replace({"smarthost-user": "anna", "smarthost-password": "hunter2"})
    assert settings.load() == AlertSettings(smarthost_user="anna", smarthost_password="hunter2")
    settings.save(AlertSettings(mail=("ops@example.org",)))
    change_section(SECTION, lambda same: same)
    assert export() == '[alerts]\nmail = ["ops@example.org"]\n'


@pytest.mark.parametrize("table", [{"webhook": "hunter2"}, {"mail": ["-x"]}, {"sender": "a"}])
def test_an_invalid_setting_is_refused(members, table):
    with pytest.raises(SlipwayError) as error:
        replace(table)
    assert "hunter2" not in str(error.value) and members.cib.texts() == {}
