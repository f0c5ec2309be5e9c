"""HTTPS with a pinned server certificate instead of a certificate authority."""

from __future__ import annotations

from typing import Any

from requests.adapters import HTTPAdapter


class PinnedAdapter(HTTPAdapter):
    """Trusts only the certificate with the given SHA-256, or the system's CAs if there is none."""

    def __init__(self, fingerprint: str) -> None:
        """`fingerprint` is hexadecimal or empty. Requests need `verify=not fingerprint`."""
        self._fingerprint = fingerprint or None
        super().__init__()

    def init_poolmanager(self, *arguments: Any, **options: Any) -> None:
        pinned = options | {"assert_fingerprint": self._fingerprint}
        super().init_poolmanager(*arguments, **pinned)  # type: ignore[no-untyped-call]
