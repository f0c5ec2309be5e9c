"""Creates every HTTP session, and decides which servers it trusts."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from typing import Any

import requests
import urllib3
from requests.adapters import HTTPAdapter

from agent.core.tls_client import convert_to_ca_data

# urllib3 logs complete URLs, which may contain secrets.
logging.getLogger("urllib3").setLevel(logging.WARNING)

# The seconds to wait for a connection and for each part of the response, or one value for both.
Timeout = float | tuple[float, float]


def create_session(
    timeout: Timeout,
    *,
    ca: str = "",
    fingerprint: str = "",
    unverified: bool = False,
    use_environment: bool = False,
    socket_options: Sequence[tuple[int, int, int]] = (),
) -> requests.Session:
    """Return a session that verifies the server's CA and name.

    Args:
        timeout: Applies to every request.
        ca: The CAs to trust instead of the system's, as PEM text.
        fingerprint: The hexadecimal SHA-256 of the only certificate to trust, whatever its name.
        unverified: Accept any certificate.
        use_environment: Obey the environment's proxies and CA bundle, and ~/.netrc.
    """
    trust: dict[str, str] = {}
    if fingerprint:
        trust = {"cert_reqs": "CERT_NONE", "assert_fingerprint": fingerprint}
    elif ca:
        trust = {"cert_reqs": "CERT_REQUIRED", "ca_cert_data": convert_to_ca_data(ca)}
    elif unverified:
        trust = {"cert_reqs": "CERT_NONE"}
        urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)
    sockets = {"socket_options": socket_options} if socket_options else {}
    session = requests.Session()
    session.trust_env = use_environment
    session.mount("http://", _Adapter(timeout, {}, sockets))
    session.mount("https://", _Adapter(timeout, trust, sockets))
    return session


class _Adapter(HTTPAdapter):
    """`trust` and `sockets` are options of urllib3's pools, which also apply behind a proxy."""

    def __init__(
        self, timeout: Timeout, trust: Mapping[str, str], sockets: Mapping[str, object]
    ) -> None:
        super().__init__()
        self._timeout, self._trust, self._sockets = timeout, trust, sockets

    def send(self, request: Any, *_: Any, **options: Any) -> requests.Response:
        return super().send(request, **options | {"timeout": self._timeout})

    def build_connection_pool_key_attributes(
        self, request: Any, verify: Any, cert: Any = None
    ) -> Any:
        # With `verify`, requests would add its CAs to those that the session trusts.
        verify = False if self._trust else verify
        host, pool = super().build_connection_pool_key_attributes(request, verify, cert)
        return host, {**pool, **self._trust, **self._sockets}

    def cert_verify(self, conn: Any, url: Any, verify: Any, cert: Any) -> None:
        if not self._trust:
            super().cert_verify(conn, url, verify, cert)  # type: ignore[no-untyped-call]
