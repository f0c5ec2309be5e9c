"""Sends mail through the node's sendmail (dma), which queues what it cannot deliver yet."""

from __future__ import annotations

import grp
import hashlib
from collections.abc import Sequence
from email.message import EmailMessage
from email.utils import formatdate
from pathlib import Path

from agent.core.files import write_if_changed
from agent.core.process import run
from agent.core.template import render
from agent.monitoring.alerts.formatting import format_one_line
from agent.monitoring.alerts.model import Notification
from agent.monitoring.alerts.settings import AlertSettings
from agent.monitoring.alerts.validators import SMTP_PORT, split_smarthost

DMA_CONFIG_DIR = Path("/etc/dma")
SENDMAIL_TIMEOUT = 60
SMTPS_PORT = 465
# No certificate has this fingerprint, so dma keeps its mail and its password.
NO_CERTIFICATE = "0" * 64


def send(letter: Notification, settings: AlertSettings) -> None:
    """Hand a message to sendmail, which delivers it in the background. Raises SlipwayError."""
    message = compose_email(letter, settings.mail, settings.sender)
    run(
        ["sendmail", "-i", "--", *settings.mail], input=message.as_bytes(), timeout=SENDMAIL_TIMEOUT
    )


def compose_email(letter: Notification, recipients: Sequence[str], sender: str) -> EmailMessage:
    """Build the email for a notification. If `sender` is empty, sendmail adds its own."""
    message = EmailMessage()
    # "=?" would start an encoded word, which can hide a line break.
    message["Subject"] = format_one_line(letter.title).replace("=?", "= ?")
    if sender:
        message["From"] = sender
    message["To"] = ", ".join(recipients)
    message["Date"] = formatdate(letter.time)
    message["Message-ID"] = f"<{make_message_id(letter)}@{sender.partition('@')[2] or 'localhost'}>"
    message["Auto-Submitted"] = "auto-generated"
    message.set_content(letter.text, cte="quoted-printable")
    return message


def make_message_id(letter: Notification) -> str:
    """Return the unique part of the Message-ID, which stays the same when a delivery is retried."""
    return hashlib.sha256(letter.model_dump_json().encode()).hexdigest()[:24]


def render_dma_config(settings: AlertSettings, name: str, verified: str = "") -> dict[str, str]:
    """Render dma's configuration files. `name` is the FQDN that the node sends in EHLO.

    dma cannot verify a CA. Unless the settings have a fingerprint, it accepts only the certificate
    with the fingerprint `verified`.
    """
    pinned = settings.smarthost_fingerprint.replace(":", "").lower()
    host, port = split_smarthost(settings.smarthost) if settings.smarthost else ("", SMTP_PORT)
    values = {
        "name": name,
        "host": host,
        "port": port,
        "sender": settings.sender,
        "fingerprint": pinned or verified or NO_CERTIFICATE,
        "needs_tls": bool(pinned or settings.smarthost_user or port == SMTPS_PORT),
        "user": settings.smarthost_user,
        "password": settings.smarthost_password,
        "smtps": port == SMTPS_PORT,
    }
    return {
        file_name: render(f"agent/etc/dma/{file_name}", **values)
        for file_name in ("dma.conf", "auth.conf")
    }


def write_dma_config(
    settings: AlertSettings, name: str, verified: str, folder: Path = DMA_CONFIG_DIR
) -> bool:
    """Write dma's files where they differ, and return whether any did. Raises OSError."""
    if not folder.exists():
        return False
    # dma drops its root privileges before it reads these files.
    changed, group = False, grp.getgrnam("mail").gr_gid
    for file_name, text in render_dma_config(settings, name, verified).items():
        changed |= write_if_changed(folder / file_name, text, mode=0o640, group=group)
    return changed
