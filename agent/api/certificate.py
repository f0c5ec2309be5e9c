"""The API's TLS context, which has the web UI's current certificate."""

from __future__ import annotations

import ssl
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.node.web_certificate import cockpit


def find_key_pair() -> tuple[Path, Path] | None:
    """Return the files of the certificate and of its key, which may be the same file."""
    certificate = cockpit.find_served_certificate()
    if certificate is None:
        return None
    key = certificate.with_suffix(".key")
    return certificate, key if key.exists() else certificate


def read_version() -> list[tuple[Path, int, int]]:
    """Return a value that changes with the certificate or its key. Raises OSError."""
    return [(x, x.stat().st_ino, x.stat().st_mtime_ns) for x in find_key_pair() or ()]


def load_context() -> ssl.SSLContext:
    """Return a server context for TLS 1.2 and later. Raises SlipwayError."""
    pair = find_key_pair()
    hint = "See: slipway certificate show"
    if pair is None:
        raise SlipwayError("the web UI has no certificate", where=str(cockpit.FOLDER), hint=hint)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.options |= ssl.OP_NO_RENEGOTIATION
    try:
        # Without a password, OpenSSL would prompt for that of an encrypted key.
        context.load_cert_chain(*pair, password="")
    except OSError as error:
        message = f"the certificate cannot be loaded: {error.strerror}"
        raise SlipwayError(message, where=str(pair[0]), hint=hint) from error
    return context
