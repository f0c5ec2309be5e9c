"""Submits notifications to the smarthost.

dma is not used for this: it lacks AUTH PLAIN, and it does not return the server's reply.
"""

from __future__ import annotations

import base64
import hashlib
import smtplib
import socket
import ssl
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from email import policy
from typing import Any

from agent.core.errors import SlipwayError, TransientError
from agent.core.tls_client import create_client_context
from agent.monitoring.alerts import mail
from agent.monitoring.alerts.aliases import expand_recipients
from agent.monitoring.alerts.errors import (
    MAX_REPLY_LENGTH,
    MessageRejectedError,
    PartialDeliveryError,
)
from agent.monitoring.alerts.formatting import format_one_line
from agent.monitoring.alerts.model import Notification
from agent.monitoring.alerts.settings import SECRET_MASK, AlertSettings
from agent.monitoring.alerts.validators import split_smarthost
from agent.node import config

SMTP_TIMEOUT = 20
CHALLENGE, LOGGED_IN, ACCEPTED, PERMANENT = 334, 235, range(250, 260), 500
SmtpReply = tuple[int, bytes]
TRUST_HINT = "If it is your server's, run: slipway alerts set smarthost-fingerprint FINGERPRINT"


class UntrustedServerError(TransientError):
    """No CA that the node trusts has issued the smarthost's certificate for its name."""


class SniRequiredError(TransientError):
    """The smarthost shows a trusted certificate only to a client that sends its name (SNI)."""


def verify_smarthost(settings: AlertSettings) -> str:
    """Return the fingerprint of the verified certificate that dma will get, or "" without TLS.

    dma sends no SNI, so it may get another certificate than other clients.
    Raises UntrustedServerError, SniRequiredError, TransientError.
    """
    # The node's service imports this module, but never verifies a smarthost.
    from urllib3.util.ssl_match_hostname import CertificateError, match_hostname

    with _explaining_failure(settings):
        named = _Session(settings, _own_fqdn())
        if not (verified := named.read_fingerprint()):
            return ""
        try:
            unnamed = _Session(settings, _own_fqdn(), address=named.address)
            if (found := unnamed.read_fingerprint()) != verified:
                match_hostname(unnamed.certificate, split_smarthost(settings.smarthost)[0])
        except (ssl.SSLError, CertificateError) as error:
            raise SniRequiredError(f"{settings.smarthost} requires SNI") from error
        return found


def submit(letter: Notification, settings: AlertSettings) -> str:
    """Send a message and return the server's reply.

    Raises MessageRejectedError, PartialDeliveryError, TransientError.
    """
    fqdn = _own_fqdn()
    remote, local = expand_recipients(settings.mail, fqdn)
    if not remote:
        mail.send(letter, settings)
        return "to a mailbox on this node"
    with _explaining_failure(settings):
        reply, refusals = _Session(settings, fqdn).send(letter, remote)
    try:
        if local:
            mail.send(letter, settings.model_copy(update={"mail": tuple(local)}))
    except SlipwayError as error:
        refusals.append(error.message)
    if refusals:
        raise PartialDeliveryError(f"not all recipients got the message: {'; '.join(refusals)}")
    return reply


@contextmanager
def _explaining_failure(settings: AlertSettings) -> Iterator[None]:
    try:
        yield
    except ssl.SSLCertVerificationError as error:
        what = f"the certificate of {settings.smarthost} is not trusted ({error.verify_message})"
        # A failed handshake does not return the certificate.
        with suppress(OSError, ValueError):
            if found := _Session(settings, _own_fqdn(), unverified=True).read_fingerprint():
                what += f"; its fingerprint is {found}"
        raise UntrustedServerError(what, hint=TRUST_HINT) from None
    except (OSError, ValueError) as error:
        # The exceptions of smtplib and ssl are OSErrors too.
        raise TransientError(
            f"{settings.smarthost} failed: {format_one_line(str(error), MAX_REPLY_LENGTH)}"
        ) from None


def _own_fqdn() -> str:
    with suppress(SlipwayError):
        return config.load().fqdn
    return socket.gethostname()


class _Session:
    """One connection to the smarthost, for one message.

    With `address`, it connects there, sends no SNI, and leaves the check of the name to the caller.
    """

    def __init__(
        self, settings: AlertSettings, fqdn: str, *, unverified: bool = False, address: str = ""
    ) -> None:
        self.settings = settings
        self.sender = settings.sender or f"root@{fqdn}"
        # A fingerprint replaces the CA and the name, and `_secure` compares it.
        self.tls = create_client_context(
            any_name=bool(address), unverified=unverified or bool(settings.smarthost_fingerprint)
        )
        name, port = split_smarthost(settings.smarthost)
        host = self.address = address or name
        self.certificate: Any = None
        self.client = (
            smtplib.SMTP_SSL(host, port, fqdn, timeout=SMTP_TIMEOUT, context=self.tls)
            if port == mail.SMTPS_PORT
            else smtplib.SMTP(host, port, fqdn, timeout=SMTP_TIMEOUT)
        )

    def send(self, letter: Notification, recipients: Sequence[str]) -> tuple[str, list[str]]:
        """Return the reply to the message, and the replies that rejected recipients."""
        with closing(self.client):
            self._secure()
            if self.settings.smarthost_user:
                self._log_in()
            refusals = self._send_envelope(recipients)
            message = mail.compose_email(letter, recipients, self.sender)
            reply = self._send_data(message.as_bytes(policy=policy.SMTP))
            with suppress(OSError):
                self.client.quit()
        return reply, refusals

    def read_fingerprint(self) -> str:
        """Return that of the server's certificate, or "", without logging in or sending mail."""
        with closing(self.client):
            fingerprint = self._start_tls()
            with suppress(OSError):
                self.client.quit()
        return fingerprint

    def _start_tls(self) -> str:
        """Use TLS if the server offers it. Return the certificate's fingerprint, or else ""."""
        client = self.client
        client.ehlo_or_helo_if_needed()
        if not isinstance(client.sock, ssl.SSLSocket) and client.has_extn("starttls"):
            client.starttls(context=self.tls)
            client.ehlo_or_helo_if_needed()
        if not isinstance(client.sock, ssl.SSLSocket):
            return ""
        self.address, self.certificate = client.sock.getpeername()[0], client.sock.getpeercert()
        return hashlib.sha256(client.sock.getpeercert(binary_form=True) or b"").hexdigest()

    def _secure(self) -> None:
        """Start TLS, and insist on it with a password or a fingerprint."""
        server = self.settings.smarthost
        expected = self.settings.smarthost_fingerprint.replace(":", "").lower()
        if fingerprint := self._start_tls():
            if expected not in ("", fingerprint):
                raise TransientError(
                    f"{server} has a certificate with a different fingerprint: {fingerprint}",
                    hint=TRUST_HINT,
                )
        elif expected or self.settings.smarthost_user:
            raise TransientError(
                f"{server} does not offer STARTTLS, which a login or a fingerprint requires",
                hint="Use port 587 or 465: slipway alerts set smarthost HOST:PORT",
            )

    def _log_in(self) -> None:
        """smtplib's own login() cannot send passwords that are not ASCII."""
        user, password = self.settings.smarthost_user, self.settings.smarthost_password
        methods = self.client.esmtp_features.get("auth", "").upper().split()
        if "PLAIN" in methods:
            reply = self.client.docmd("AUTH PLAIN", _encode(f"\0{user}\0{password}"))
        elif "LOGIN" in methods:
            reply = self.client.docmd("AUTH LOGIN")
            for answer in (user, password):
                if reply[0] == CHALLENGE:
                    reply = self.client.docmd(_encode(answer))
        else:
            reply = self.client.login(user, password)
        if reply[0] != LOGGED_IN:
            raise TransientError(
                self._describe(f"the login of {user}", reply),
                hint="Check the user name, and run: slipway alerts set smarthost-password",
            )

    def _send_envelope(self, recipients: Sequence[str]) -> list[str]:
        international = not "".join(recipients).isascii() and self.client.has_extn("smtputf8")
        reply = self.client.mail(self.sender, ["SMTPUTF8"] if international else [])
        if reply[0] not in ACCEPTED:
            raise TransientError(
                self._describe(f"the sender {self.sender}", reply),
                hint="To use another sender, run: slipway alerts set sender ADDRESS",
            )
        refusals = []
        for recipient in recipients:
            if not (international or recipient.isascii()):
                refusals.append(f"{self.settings.smarthost} lacks SMTPUTF8 for {recipient}")
            elif (reply := self.client.rcpt(recipient))[0] not in ACCEPTED:
                refusals.append(self._describe(f"the recipient {recipient}", reply))
        if len(refusals) == len(recipients):
            raise TransientError("; ".join(refusals))
        return refusals

    def _send_data(self, message: bytes) -> str:
        try:
            reply = self.client.data(message)
        except smtplib.SMTPDataError as error:
            # The server has not seen the message yet.
            raise TransientError(self._describe("DATA", (error.smtp_code, b""))) from None
        described = self._describe("the message", reply)
        if reply[0] not in ACCEPTED:
            raise (MessageRejectedError if reply[0] >= PERMANENT else TransientError)(described)
        return described

    def _describe(self, subject: str, reply: SmtpReply) -> str:
        text, password = reply[1].decode(errors="replace"), self.settings.smarthost_password
        if password:
            plain = _encode(f"\0{self.settings.smarthost_user}\0{password}")
            for secret in (plain, _encode(password), password):
                text = text.replace(secret, SECRET_MASK)
        summary = format_one_line(f"{reply[0]} {text}", MAX_REPLY_LENGTH)
        return f"{self.settings.smarthost} replied to {subject} with: {summary}"


def _encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
