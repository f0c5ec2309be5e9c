"""Whom to tell: the same on every member, and secret."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.monitoring.alerts import mail, settings
from agent.monitoring.alerts.settings import SECRET_MASK, AlertSettings, replace_setting
from agent.monitoring.alerts.validators import split_smarthost
from tests.unit.agent.cluster.shared import Memory

SECRET = AlertSettings(
    mail=("ops@example.org",),
    smarthost="mail.example.org:465",
    smarthost_user="node",
    smarthost_password="pass:word",
    webhook="https://chat.example.org/t0ken",
)


def key(folder: Path, text: bytes = b"shared by corosync") -> settings.Fernet:
    (folder / "authkey").write_bytes(text)
    return settings.derive_cluster_key(folder / "authkey")


def test_every_member_takes_what_the_cluster_has(tmp_path: Path) -> None:
    cib, path = Memory(), tmp_path / "alerts.json"
    assert not settings.sync_from_cluster(cib.texts(), key(tmp_path), path)
    settings.publish(cib, SECRET, key(tmp_path))
    assert settings.sync_from_cluster(cib.texts(), key(tmp_path), path)
    assert settings.load(path) == SECRET
    assert path.stat().st_mode & 0o777 == 0o600
    kept = cib.texts()["alerts-settings"]
    assert not any(word in kept for word in ("ops", "example", "t0ken", "pass"))


def test_with_another_key_the_settings_of_a_member_count(tmp_path: Path) -> None:
    cib, path = Memory(), tmp_path / "alerts.json"
    settings.save(SECRET, path)
    settings.publish(cib, AlertSettings(), key(tmp_path))
    assert not settings.sync_from_cluster(cib.texts(), key(tmp_path, b"one was removed"), path)
    assert settings.load(path) == SECRET


def test_a_node_that_was_told_nothing_writes_to_root(tmp_path: Path) -> None:
    assert settings.load(tmp_path / "none").mail == ("root",)
    (tmp_path / "damaged").write_text("{")
    assert settings.load(tmp_path / "damaged").mail == ("root",)


def test_secrets_are_not_shown() -> None:
    shown = SECRET.shown()
    assert (shown["webhook"], shown["smarthost_password"], shown["heartbeat"]) == (
        SECRET_MASK,
        SECRET_MASK,
        "",
    )
    assert shown["smarthost"] == SECRET.smarthost


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("mail", ["-oQ/tmp"]),
        ("mail", ["|reboot"]),
        ("mail", ["a@example.org b@example.org"]),
        ("webhook", "ftp://s3cret.example.org"),
        ("webhook", "http://[s3cret"),
        ("webhook_format", "fax"),
        ("sender", "a#b@example.org"),
        ("sender", "a@example.org\nSMARTHOST other"),
        ("smarthost", "mail example"),
        ("smarthost", "mail.example.org:65536"),
        ("smarthost_password", "s3cret\nSMARTHOST other"),
        ("smarthost_fingerprint", "12:34"),
    ],
)
def test_what_cannot_be_is_refused_and_not_repeated(name: str, value: object) -> None:
    with pytest.raises(SlipwayError) as error:
        replace_setting(SECRET, name, value)
    assert "s3cret" not in str(error.value) and name.replace("_", "-") in str(error.value)


def test_what_dma_is_told() -> None:
    said = mail.render_dma_config(SECRET, "node1.example.org")
    lines = said["dma.conf"].splitlines()[1:]
    assert lines == [
        "MAILNAME node1.example.org",
        "SECURETRANSFER",
        "SMARTHOST mail.example.org",
        "PORT 465",
        "AUTHPATH /etc/dma/auth.conf",
        f"FINGERPRINT {mail.NO_CERTIFICATE}",
    ]
    assert said["auth.conf"].splitlines()[1:] == ["node|mail.example.org:pass:word"]
    plain = mail.render_dma_config(AlertSettings(smarthost="relay"), "node1")[
        "dma.conf"
    ].splitlines()
    assert plain[2:] == [
        "SECURETRANSFER",
        "STARTTLS",
        "SMARTHOST relay",
        "PORT 25",
        "OPPORTUNISTIC_TLS",
        f"FINGERPRINT {mail.NO_CERTIFICATE}",
    ]
    assert not any(
        "SMARTHOST" in x for x in mail.render_dma_config(AlertSettings(), "node1").values()
    )


def test_dma_uses_the_sender_and_needs_tls_with_a_fingerprint() -> None:
    chosen = AlertSettings(
        smarthost="relay", smarthost_fingerprint="ab" * 32, sender="a@example.org"
    )
    lines = mail.render_dma_config(chosen, "node1")["dma.conf"].splitlines()
    assert "MASQUERADE a@example.org" in lines and "OPPORTUNISTIC_TLS" not in lines


@pytest.mark.parametrize(
    ("text", "host", "port"),
    [
        ("mail_1.example.org", "mail_1.example.org", 25),
        ("192.0.2.1:587", "192.0.2.1", 587),
        ("[2001:db8::1]:465", "2001:db8::1", 465),
        ("[2001:db8::1:25]", "2001:db8::1:25", 25),
        ("2001:db8::1", "2001:db8::1", 25),
        ("2001:db8::1:587", "2001:db8::1", 587),
    ],
)
def test_host_and_port_of_a_smarthost(text: str, host: str, port: int) -> None:
    assert split_smarthost(text) == (host, port)


def test_an_invalid_value_does_not_disable_the_other_settings(tmp_path: Path) -> None:
    stored = SECRET.model_dump() | {"mail": ["-x", "ops@example.org"], "heartbeat": "http://[t0ken"}
    path = tmp_path / "alerts.json"
    path.write_text(json.dumps(stored))
    assert settings.load(path) == SECRET
    with pytest.raises(SlipwayError, match="mail: .*heartbeat: ") as error:
        settings.parse(path.read_text())
    assert "t0ken" not in str(error.value)
