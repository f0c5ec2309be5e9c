"""Mail, with the node's own sendmail: dma keeps what it cannot deliver yet."""

from __future__ import annotations

import shutil
from email.message import EmailMessage
from pathlib import Path

from agent.alerts.fields import SMTP_PORT, split_smarthost
from agent.alerts.model import Letter
from agent.alerts.settings import Settings
from agent.core.command import run
from agent.core.files import write_atomically
from agent.core.template import render

FOLDER = Path("/etc/dma")
SECONDS = 60
SMTPS = 465


def send(letter: Letter, settings: Settings) -> None:
    """Give it to sendmail. Raises SlipwayError."""
    mail = EmailMessage()
    mail["Subject"] = letter.title
    mail["To"] = ", ".join(settings.mail)
    mail["Auto-Submitted"] = "auto-generated"
    mail.set_content(letter.text, cte="quoted-printable")
    run(["sendmail", "-i", "--", *settings.mail], input=mail.as_bytes(), timeout=SECONDS)


def texts(settings: Settings, name: str) -> dict[str, str]:
    """dma's files. name: the node's full one, by which it greets other servers."""
    host, port = split_smarthost(settings.smarthost) if settings.smarthost else ("", SMTP_PORT)
    values = {
        "name": name,
        "host": host,
        "port": port,
        "sender": settings.sender,
        "fingerprint": settings.smarthost_fingerprint.replace(":", "").lower(),
        "user": settings.smarthost_user,
        "password": settings.smarthost_password,
        "smtps": port == SMTPS,
    }
    return {each: render(f"agent/etc/dma/{each}", **values) for each in ("dma.conf", "auth.conf")}


def configure(settings: Settings, name: str, folder: Path = FOLDER) -> None:
    """Write dma's files where they differ. Raises OSError."""
    for each, text in texts(settings, name).items():
        path = folder / each
        if folder.exists() and (not path.exists() or path.read_text() != text):
            write_atomically(path, text, mode=0o640)
            # dma is not root when it reads them.
            shutil.chown(path, group="mail")
