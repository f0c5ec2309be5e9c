"""Creates the TLS context of every client that does not use an HTTP session.

This is separate from `http_session`, because calls between members must not load requests.
"""

from __future__ import annotations

import ssl
from pathlib import Path


def create_client_context(
    *, ca: str | Path = "", any_name: bool = False, unverified: bool = False
) -> ssl.SSLContext:
    """Return a context that verifies the server's CA and name. Raises OSError.

    Args:
        ca: The CAs to trust instead of the system's, as PEM text or as a file.
        any_name: Accept a certificate of that CA for any name.
        unverified: Accept any certificate.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = not (any_name or unverified)
    if unverified:
        context.verify_mode = ssl.CERT_NONE
    elif isinstance(ca, Path):
        context.load_verify_locations(ca)
    elif ca:
        context.load_verify_locations(cadata=convert_to_ca_data(ca))
    else:
        context.load_default_certs()
    return context


def convert_to_ca_data(pem: str) -> str:
    """Python accepts only ASCII, but the comments around certificates may contain anything."""
    # Without the line break, a text could become empty, which stands for the system's CAs.
    return pem.encode("ascii", "ignore").decode() + "\n"
