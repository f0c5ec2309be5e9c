"""A URL with its trust settings."""

from __future__ import annotations

from dataclasses import dataclass, field
from urllib.parse import urlsplit

from pydantic import SecretStr


@dataclass(frozen=True)
class HttpEndpoint:
    """A URL, and the settings that authenticate the server and the client.

    Attributes:
        fingerprint: The hexadecimal SHA-256 of the server's certificate, or empty.
        token: The bearer token.
        fingerprint_key: The setting that holds the fingerprint, for error hints.
        ca: The CAs to trust instead of the system's, as PEM text.
        proxy: The URL of the proxy, or empty for a direct connection.
    """

    url: str = field(repr=False)
    fingerprint: str = ""
    token: SecretStr | None = None
    fingerprint_key: str = "cert-fingerprint"
    ca: str = ""
    proxy: str = field(default="", repr=False)

    def __str__(self) -> str:
        """Return the URL without its credentials and query string, which may be secret."""
        parts = urlsplit(self.url)
        host = parts.netloc.rpartition("@")[2]
        return f"{parts.scheme}://{host}{parts.path}" + ("?…" if parts.query else "")
