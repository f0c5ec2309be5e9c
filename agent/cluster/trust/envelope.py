"""Encrypt a text for one node, as CMS enveloped data (RFC 5652) for its certificate."""

from __future__ import annotations

import tempfile
from pathlib import Path

from agent.core.process import run

SECONDS = 30


def encrypt_for_certificate(text: str, certificate: str) -> str:
    """Encrypt a text for the owner of a certificate, and return PEM. Raises CommandFailed."""
    with tempfile.NamedTemporaryFile("w", suffix=".crt") as file:
        file.write(certificate)
        file.flush()
        argv = ["openssl", "cms", "-encrypt", "-aes-256-cbc", "-outform", "PEM"]
        return run([*argv, "-recip", file.name], input=text, timeout=SECONDS).stdout


def decrypt_with_key(sealed: str, certificate: Path, key: Path) -> str:
    """Decrypt a text with the given certificate and key files. Raises CommandFailed."""
    argv = ["openssl", "cms", "-decrypt", "-inform", "PEM", "-recip", str(certificate)]
    return run([*argv, "-inkey", str(key)], input=sealed, timeout=SECONDS).stdout.replace(
        "\r\n", "\n"
    )
