"""The system's own mail, with the real dma in a mount namespace that has the test's folders."""

from __future__ import annotations

import fcntl
import shutil
from contextlib import suppress

import pytest

from agent.core.errors import TransientError
from agent.core.process import run
from agent.core.wait import wait_until
from agent.monitoring.alerts import delivery, mail, prometheus, settings, smarthost_trust, spool
from agent.monitoring.alerts.delivery import configure_mailer
from agent.monitoring.health.model import HealthReport
from agent.monitoring.overview.problems.delivery import find_notification_problems
from tests.places import TOP
from tests.serve.process import free_ports
from tests.unit.agent.monitoring.alerts.servers import ACCOUNT, letter, submission
from tests.unit.agent.monitoring.overview.world import overview

pytestmark = pytest.mark.filterwarnings("ignore:::aiosmtpd")
ENTER = 'mount --bind "$0/dma" /etc/dma && mount --bind "$0/spool" /var/spool/dma && exec "$@"'


@pytest.fixture
def dma(tmp_path, monkeypatch):
    """Runs a command of dma."""
    for name in ("dma", "spool"):
        (tmp_path / name).mkdir()
        shutil.chown(tmp_path / name, "mail", "mail")

    def inside(argv, **options):
        return run(["unshare", "--mount", "sh", "-c", ENTER, tmp_path, *argv], **options)

    monkeypatch.setattr(mail, "run", inside)
    monkeypatch.setattr(spool, "_read_log", lambda since: ["the last line of dma's log"])
    yield inside
    spool.terminate_dma_processes()


def is_unlocked(path):
    with path.open() as stream, suppress(BlockingIOError):
        fcntl.flock(stream, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    return False


def test_mail_of_other_programs_has_the_sender(dma, tmp_path):
    with submission(tmp_path, method="LOGIN") as server:
        configure_mailer(server.settings())
        dma(["sendmail", "admin@example.org"], input="Subject: from smartd\n\nhello\n")
        wait_until(lambda: bool(server.got), 60, "the mail", 0.02)
        assert spool.send_and_wait(letter("a test"), server.settings())
    assert server.subjects() == ["from smartd", "a test"]
    assert ACCOUNT in server.got[0][1]["From"]


def test_the_retry_unit_starts_only_with_queued_mail_and_dma(dma, tmp_path):
    unit = TOP / "config-templates/package/usr/lib/systemd/system/slipway-mail.service"
    conditions = [x for x in unit.read_text().splitlines() if x.startswith("Condition")]

    def starts(preparation=":"):
        script = f'{preparation} && exec systemd-analyze condition "$@"'
        return dma(["sh", "-c", script, "sh", *conditions], check=False).status == 0

    assert not starts()
    (tmp_path / "spool/Q1").touch()
    assert starts()
    assert not starts(f"mount --bind /dev/null {shutil.which('dma')}")


def test_waiting_mail_is_reported_and_follows_a_corrected_smarthost(dma, tmp_path, monkeypatch):
    monkeypatch.setattr(spool, "DELIVERY_TIMEOUT", 0.5)
    with submission(tmp_path, method="LOGIN") as server:
        wrong = server.settings(smarthost=f"127.0.0.1:{free_ports(1)[0]}")
        configure_mailer(wrong)
        with pytest.raises(TransientError, match="still queued.*the last line of dma's log"):
            spool.send_and_wait(letter("waiting"), wrong)
        (queued,) = spool.SPOOL_DIR.glob("Q*")
        assert spool.find_oldest_queue_time() == queued.stat().st_mtime
        configure_mailer(server.settings())
        wait_until(lambda: is_unlocked(queued), 60, "the end of dma's retries", 0.02)
        dma(["dma", "-q"])
        wait_until(lambda: spool.find_oldest_queue_time() is None, 60, "an empty queue", 0.02)
    assert server.subjects() == ["waiting"]


def test_dma_logs_in_only_after_the_certificate_was_verified(dma, tmp_path, monkeypatch):
    def follow(now):
        """Return the problems after a round of the watch."""
        delivery.follow_smarthost_certificate(now)
        report = HealthReport(delivery=delivery.read_delivery_health(HealthReport(), now))
        return [what for _, _, what, _ in find_notification_problems(report)]

    monkeypatch.setattr(spool, "DELIVERY_TIMEOUT", 1)
    with submission(tmp_path, method="LOGIN") as server:
        chosen = server.settings(smarthost_fingerprint="")
        monkeypatch.setattr(settings, "load_settings_and_errors", lambda *_: (chosen, ()))
        (problem,) = follow(0)
        assert "no mail can be sent" in problem and server.fingerprint in problem
        with pytest.raises(TransientError, match="still queued"):
            spool.send_and_wait(letter("waiting"), chosen)
        assert not server.logins
        (queued,) = spool.SPOOL_DIR.glob("Q*")
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "mail.pem"))
        assert follow(1) and not follow(smarthost_trust.RETRY_INTERVAL)
        wait_until(lambda: is_unlocked(queued), 60, "the end of dma's retries", 0.02)
        dma(["dma", "-q"])
        wait_until(lambda: bool(server.got), 60, "the mail", 0.02)
    assert not follow(2 * smarthost_trust.INTERVAL)
    assert server.fingerprint in (tmp_path / "dma/dma.conf").read_text()


def verify_with_default_certificate(tmp_path, monkeypatch, server, trusted):
    """Return the settings, and the names of the problems after a verification."""
    chosen = server.settings(smarthost=f"localhost:{server.port}", smarthost_fingerprint="")
    monkeypatch.setattr(settings, "load_settings_and_errors", lambda *_: (chosen, ()))
    (tmp_path / "ca.pem").write_text("".join((tmp_path / x).read_text() for x in trusted))
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    delivery.follow_smarthost_certificate(0)
    report = HealthReport(delivery=delivery.read_delivery_health(HealthReport(), 0))
    return chosen, [name for name, *_ in find_notification_problems(report)]


def make_default_certificate(path, name):
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-"]
    names = ["-subj", "/CN=default", "-addext", f"subjectAltName=DNS:{name}"]
    path.write_text(run(["openssl", "req", "-x509", *key, *names]).stdout)
    return path


def test_dma_is_given_the_certificate_that_it_gets_without_sni(dma, tmp_path, monkeypatch):
    default = make_default_certificate(tmp_path / "default.pem", "localhost")
    with submission(tmp_path, method="LOGIN", default=default) as server:
        trusted = ("mail.pem", default)
        chosen, problems = verify_with_default_certificate(tmp_path, monkeypatch, server, trusted)
        assert not problems and server.fingerprint not in (tmp_path / "dma/dma.conf").read_text()
        spool.send_and_wait(letter("from smartd"), chosen)
    assert server.subjects() == ["from smartd"]


@pytest.mark.parametrize(
    ("name", "trusted"),
    [("other.example.org", ("mail.pem", "default.pem")), ("localhost", ("mail.pem",))],
)
def test_dma_gets_no_default_certificate_that_is_untrusted(
    dma, tmp_path, monkeypatch, name, trusted
):
    default = make_default_certificate(tmp_path / "default.pem", name)
    with submission(tmp_path, default=default) as server:
        _, problems = verify_with_default_certificate(tmp_path, monkeypatch, server, trusted)
    assert problems == ["alerts/smarthost-sni"]
    assert mail.NO_CERTIFICATE in (tmp_path / "dma/dma.conf").read_text()


def test_files_that_dma_cannot_read_are_repaired(dma, tmp_path):
    configure_mailer(settings.AlertSettings())
    shutil.chown(path := tmp_path / "dma/dma.conf", group="root")
    configure_mailer(settings.AlertSettings())
    assert path.group() == "mail"


def test_only_the_exporters_group_can_read_the_metrics(tmp_path):
    (path := tmp_path / "node-exporter/slipway.prom").parent.mkdir()
    shutil.chown(tmp_path, group="nogroup")
    prometheus.write_metrics(overview(), path)
    assert (path.group(), path.stat().st_mode & 0o777) == ("nogroup", 0o640)


def test_a_bounce_fails_the_test_with_the_reply_before_it(monkeypatch):
    logged = ["trying delivery", "failed after RCPT TO: 550 no", "delivery failed, bouncing as 1"]
    monkeypatch.setattr(mail, "send", lambda *_: None)
    monkeypatch.setattr(spool, "_read_log", lambda since: [*logged, "delivery successful"])
    with pytest.raises(TransientError, match="550 no"):
        spool.send_and_wait(letter("a test"), None)
