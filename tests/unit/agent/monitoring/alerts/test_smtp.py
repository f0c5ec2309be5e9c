"""Alerts reach a real SMTP server that requires a login, or the error has its reply."""

from __future__ import annotations

import pytest

from agent.core.errors import TransientError
from agent.monitoring.alerts import aliases, mail, smtp
from agent.monitoring.alerts.notifier import build_channels
from agent.monitoring.alerts.outbox import Outbox
from tests.unit.agent.monitoring.alerts.servers import ACCOUNT, letter, submission

pytestmark = pytest.mark.filterwarnings("ignore:::aiosmtpd")


@pytest.mark.parametrize("tls", ["starttls", "implicit"])
@pytest.mark.parametrize("method", ["PLAIN", "LOGIN"])
def test_common_submission_servers(tls, method, tmp_path, monkeypatch):
    with submission(tmp_path, tls, method) as server:
        if tls == "implicit":
            monkeypatch.setattr(mail, "SMTPS_PORT", server.port)
        chosen = server.settings(
            smarthost_fingerprint=bytes.fromhex(server.fingerprint).hex(":").upper()
        )
        reply = build_channels(chosen)["mail"](letter("61 °C", text=".\nzu heiß\n"))
    ((recipients, message),) = server.got
    assert "250 2.0.0 Queued as 42" in reply and server.logins == [method]
    assert (recipients, message["From"]) == (["admin@example.org"], ACCOUNT)
    assert message["Subject"] == "61 °C" and message.get_content().split() == [".", "zu", "heiß"]


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"smarthost_password": "s3cret"}, "535 5.7.8"),
        ({"smarthost_user": ""}, "530 5.7.0"),
        ({"sender": ""}, "root@node1.example.org with: 553 5.7.1 Sender is not owned"),
        ({"mail": ("gone@example.org",)}, "550 5.1.1 No such user"),
        ({"smarthost_fingerprint": "ab" * 32}, "a different fingerprint"),
    ],
)
def test_wrong_settings_show_the_reply_and_lose_nothing(changes, words, tmp_path):
    outbox = Outbox(tmp_path / "outbox")
    with submission(tmp_path) as server:
        wrong = build_channels(server.settings(**changes))
        outbox.put(letter("first"), wrong)
        outbox.flush(wrong)
        (backlog,) = outbox.backlogs()
        assert words in backlog.error and "s3cret" not in backlog.error
        assert not (server.logins and "fingerprint" in words)
        outbox.flush(build_channels(server.settings()))
    assert server.subjects() == ["first"] and outbox.backlogs() == ()


@pytest.mark.parametrize("changes", [{"smarthost_fingerprint": ""}, {"smarthost_user": ""}])
def test_a_password_or_a_fingerprint_requires_tls(changes, tmp_path):
    with submission(tmp_path, "none", login=False) as server:
        with pytest.raises(TransientError, match="does not offer STARTTLS"):
            smtp.submit(letter("secret"), server.settings(**changes))
        smtp.submit(letter("plain"), server.settings(smarthost_user="", smarthost_fingerprint=""))
    assert (server.subjects(), server.logins) == (["plain"], [])


@pytest.mark.parametrize("tls", ["starttls", "implicit"])
def test_the_password_goes_only_to_a_trusted_certificate_for_the_name(tls, tmp_path, monkeypatch):
    with submission(tmp_path, tls) as server:
        if tls == "implicit":
            monkeypatch.setattr(mail, "SMTPS_PORT", server.port)
        chosen = server.settings(smarthost_fingerprint="")
        with pytest.raises(TransientError, match=f"not trusted.*{server.fingerprint}"):
            smtp.submit(letter("unknown CA"), chosen)
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "mail.pem"))
        misnamed = chosen.model_copy(update={"smarthost": f"127.1:{server.port}"})
        with pytest.raises(TransientError, match="not trusted.*mismatch"):
            smtp.submit(letter("another name"), misnamed)
        assert not server.logins
        smtp.submit(letter("trusted"), chosen)
    assert server.subjects() == ["trusted"]


def test_alerts_arrive_after_messages_that_the_server_rejects(tmp_path):
    outbox = Outbox(tmp_path / "outbox")
    with submission(tmp_path) as server:
        channels = build_channels(server.settings())
        outbox.put(letter("spam", 1), channels)
        outbox.put(letter("long", 2, "a disk is hot\n" * 5000), channels)
        outbox.put(letter("quorum lost", 3), channels)
        outbox.flush(channels)
    assert server.subjects() == ["long", "quorum lost"]
    assert "[shortened" in server.got[0][1].get_content()
    (backlog,) = outbox.backlogs()
    assert backlog.since is None and "554 5.7.1 Content rejected" in backlog.reason


@pytest.mark.parametrize(
    "title",
    [
        "failed\n  No space left",
        "a\r\nBcc: x@example.org",
        "=?utf-8?q?a=0Ab?=",
        "\0\u2028",
        "x" * 9000,
    ],
    ids=range(5),
)
def test_any_title_in_an_outbox_of_0_2_0_is_sent(title, tmp_path):
    (tmp_path / "00000000001.000-mail").write_text(letter(title).model_dump_json())
    with submission(tmp_path) as server:
        Outbox(tmp_path).flush(build_channels(server.settings()))
    ((_, message),) = server.got
    assert message["Bcc"] is None and message["Subject"].isprintable()


def test_one_unknown_recipient_neither_blocks_nor_repeats_mail(tmp_path):
    outbox = Outbox(tmp_path / "outbox")
    with submission(tmp_path) as server:
        channels = build_channels(server.settings(mail=("gone@example.org", "admin@example.org")))
        outbox.put(letter("first"), channels)
        outbox.flush(channels)
        outbox.flush(channels)
    assert [recipients for recipients, _ in server.got] == [["admin@example.org"]]
    assert "gone@example.org with: 550" in outbox.backlogs()[0].reason


def test_mail_to_root_goes_to_its_aliases(tmp_path):
    aliases.ALIASES_PATH.write_text(
        "# x\npostmaster: root\nroot: a@example.org,\n  ops # y\nops: b@x, root"
    )
    with submission(tmp_path) as server:
        smtp.submit(letter("first"), server.settings(mail=("postmaster@localhost",)))
    assert server.got[0][0] == ["a@example.org", "b@x"]


def test_a_user_without_an_alias_is_local():
    aliases.ALIASES_PATH.write_text("root: root@node1.example.org\n")
    assert aliases.expand_recipients(["root", "ann"], "node1.example.org") == ([], ["root", "ann"])
