"""Real receivers of alerts on the loopback address: an SMTP submission server, and ntfy."""

from __future__ import annotations

import json
import socket
import ssl
import subprocess
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from email import message_from_bytes, policy

import requests
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

from agent.core.wait import wait_until
from agent.monitoring.alerts.model import Notification
from agent.monitoring.alerts.settings import AlertSettings
from tests.serve.process import free_ports
from tests.unit.installer.answers.servers import make_certificate

ACCOUNT, PASSWORD = "alerts@example.org", "correct hörse"


def letter(title, time=1.0, text="details\n"):
    return Notification(title=title, text=text, level="danger", time=time)


@dataclass
class Submission:
    """Accepts only its account as the sender, and no mail with "spam" in it."""

    port: int
    fingerprint: str
    got: list = field(default_factory=list)
    logins: list = field(default_factory=list)

    def settings(self, **changes):
        values = {
            "mail": ("admin@example.org",),
            "sender": ACCOUNT,
            "smarthost": f"127.0.0.1:{self.port}",
            "smarthost_user": ACCOUNT,
            "smarthost_password": PASSWORD,
            "smarthost_fingerprint": self.fingerprint,
        }
        return AlertSettings(**values | changes)

    def subjects(self):
        return [message["Subject"] for _, message in self.got]

    def authenticate(self, _server, _session, _envelope, mechanism, given):
        self.logins.append(mechanism)
        right = (given.login.decode(), given.password.decode()) == (ACCOUNT, PASSWORD)
        return AuthResult(success=right, handled=False)

    async def handle_MAIL(self, _server, _session, envelope, address, _options):
        if address != ACCOUNT:
            return "553 5.7.1 Sender is not owned by the user"
        envelope.mail_from = address
        return "250 OK"

    async def handle_RCPT(self, _server, _session, envelope, address, _options):
        if address.startswith("gone"):
            return "550 5.1.1 No such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _server, _session, envelope):
        if b"spam" in envelope.content:
            return "554 5.7.1 Content rejected"
        message = message_from_bytes(envelope.content, policy=policy.default)
        self.got.append((envelope.rcpt_tos, message))
        return "250 2.0.0 Queued as 42"


@contextmanager
def submission(folder, tls="starttls", method="PLAIN", login=True, default=None):
    """tls: "starttls", "implicit" or "none"; method: the only one that it offers for AUTH.

    default: the file with the key and the certificate for clients that send no SNI.
    """
    (port,) = free_ports(1)
    server = Submission(port, make_certificate(folder / "mail.pem").replace(":", "").lower())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "mail.pem")
    if default:
        other = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        other.load_cert_chain(default)
        context.sni_callback = lambda tls, name, _: None if name else setattr(tls, "context", other)
    controller = Controller(
        server,
        hostname="127.0.0.1",
        port=port,
        server_hostname="mail.example.org",
        ready_timeout=60,
        ssl_context=context if tls == "implicit" else None,
        tls_context=context if tls == "starttls" else None,
        authenticator=server.authenticate,
        auth_required=login,
        auth_require_tls=tls == "starttls",
        auth_exclude_mechanism={"PLAIN", "LOGIN"} - {method},
        data_size_limit=20000,
    )
    controller.start()
    try:
        yield server
    finally:
        controller.stop()


@contextmanager
def ntfy(folder):
    """Yields the server's URL."""
    (port,) = free_ports(1)
    configuration = folder / "server.yml"
    configuration.write_text(f"listen-http: 127.0.0.1:{port}\nlog-level: error\n")

    def listens():
        with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return True
        return False

    with subprocess.Popen(["ntfy", "serve", "--config", configuration]) as server:
        try:
            wait_until(listens, 60, "ntfy", 0.02)
            yield f"http://127.0.0.1:{port}"
        finally:
            server.terminate()


def published(topic_url):
    reply = requests.get(f"{topic_url}/json?poll=1", timeout=60)
    return [json.loads(line) for line in reply.text.splitlines()]
