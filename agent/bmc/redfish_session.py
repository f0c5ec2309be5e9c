"""A Redfish session with a pinned certificate, one login, and vendors' transient errors."""

from __future__ import annotations

import hashlib
import logging
import re
import ssl
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http import HTTPStatus
from typing import Any
from urllib.parse import urlsplit

import requests
import sushy
from sushy import auth, connector, exceptions

from agent.bmc.model import Bmc, BmcError, LoginRejectedError
from agent.core.http_session import create_session

# The timeouts for a connection and for a response. A slow BMC needs half a minute to log in.
TIMEOUTS = (5.0, 30.0)
BUSY_RETRIES, BUSY_SECONDS = 10, 3.0
# Dell's and HPE's errors while an earlier operation or the self-test is still running.
BUSY = re.compile("SYS518|InvalidOperationForSystemState|UnableToModifyDuringSystemPOST")
MAX_REASON_CHARACTERS = 300
# sushy logs the errors that it raises, and media URLs, which are secret.
logging.getLogger("sushy").setLevel(logging.CRITICAL)


class _Connector(connector.Connector):  # type: ignore[misc]
    def __init__(self, url: str, fingerprint: str) -> None:
        super().__init__(url)
        self._session = create_session(TIMEOUTS, fingerprint=fingerprint)
        # Some BMCs fail on persistent connections.
        self._session.headers["Connection"] = "close"
        # A redirect must not take the password to plain HTTP or to another host.
        adapter = self._session.get_adapter(url)
        self._session.adapters.clear()
        self._session.mount(f"{url}/", adapter)

    def patch(self, path: str, *, data: Any, headers: Any = None, etag: str | None = None) -> Any:
        # sushy retries without a refused ETag, but not one that it has put into the headers.
        return super().patch(path, data=data, etag=etag or (headers or {}).get("If-Match"))

    def post(self, path: str, data: Any = None, **options: Any) -> Any:
        try:
            return super().post(path, data=data, **options)
        except exceptions.BadRequestError as error:
            # sushy recognizes only some of the errors that demand this.
            if "Image" not in (data or {}) or "TransferProtocolType" not in str(error.body):
                raise
            return super().post(path, data=data | {"TransferProtocolType": "HTTP"}, **options)

    def _op(self, method: str, path: str = "", *arguments: Any, **options: Any) -> Any:
        # A BMC behind NAT names its inner address in the links to its sessions and tasks.
        path = urlsplit(path)._replace(scheme="", netloc="").geturl()
        for _ in range(BUSY_RETRIES):
            try:
                return super()._op(method, path, *arguments, **options)
            except exceptions.HTTPError as error:
                if not _is_busy(method, path, error):
                    raise
                time.sleep(BUSY_SECONDS)
        return super()._op(method, path, *arguments, **options)


def _is_busy(method: str, path: str, error: Any) -> bool:
    # An iDRAC refuses to power on right after a power-off, and to insert right after ejecting.
    refusal = {"ComputerSystem.Reset": 409, "VirtualMedia.InsertMedia": 500}
    is_early = (
        method == "POST" and refusal.get(path.rstrip("/").rpartition("/")[2]) == error.status_code
    )
    return is_early or bool(BUSY.search(str(error)))


class _Login(auth.SessionAuth):  # type: ignore[misc]
    """sushy's own fallback to basic authentication would repeat a rejected password."""

    is_basic = is_refused = False

    def _do_authenticate(self) -> None:
        root = self._root_resource.json
        # A BMC without sessions may answer a login with 401, whatever the password is.
        has_sessions = "SessionService" in root or "Sessions" in root.get("Links", ())
        if not (has_sessions and self._open_session()):
            self._connector.set_http_basic_auth(self._username, self._password)
            self.is_basic = True

    def _open_session(self) -> bool:
        try:
            super()._do_authenticate()
        except exceptions.HTTPError as error:
            # An iLO rejects a login with the status 400.
            is_ilo = "UnauthorizedLogin" in str(error.body)
            self.is_refused = error.status_code in (401, 403) or is_ilo
            if error.status_code not in (200, 201, 404, 405, 501):
                raise
            return False
        return True


@contextmanager
def open_session(bmc: Bmc) -> Iterator[tuple[Any, Any]]:
    """Yield the service's root and its connector, and log out afterwards. Raises BmcError."""
    link = _Connector(f"https://{urlsplit(bmc.url).netloc.lower()}", bmc.fingerprint or "")
    login = _Login(bmc.username, bmc.password.get_secret_value())
    try:
        yield sushy.Sushy(bmc.url, auth=login, connector=link), link
    except exceptions.SushyError as error:
        raise _translate(error, bmc, login) from None
    except (ValueError, LookupError, AttributeError, TypeError):
        raise BmcError("the response is not valid Redfish", where=bmc.url) from None
    finally:
        # A BMC has only a few sessions.
        if session := login.get_session_resource_id():
            # Without its authenticator, the connector does not log in again in order to log out.
            link.set_auth(None)
            with suppress(exceptions.SushyError):
                link.delete(session)
            login.reset_session_attrs()
        link.close()


def _translate(error: Any, bmc: Bmc, login: _Login) -> BmcError:
    if isinstance(error, exceptions.ConnectionError):
        return _explain_connection(error.__context__, bmc)
    if "PasswordChangeRequired" in str(error):
        return LoginRejectedError(bmc, "its password has expired")
    is_unauthorized = getattr(error, "status_code", 0) == HTTPStatus.UNAUTHORIZED
    if login.is_refused or (login.is_basic and is_unauthorized):
        return LoginRejectedError(bmc)
    if is_unauthorized:
        return BmcError("the login has expired, also after a new one", where=bmc.url)
    if isinstance(error, exceptions.AccessError):
        return BmcError(f"the account {bmc.username} lacks a privilege", where=bmc.url)
    reason = " ".join(str(getattr(error, "detail", None) or error).split())
    reason = re.sub(r"http://\S+", "URL", reason).replace(bmc.password.get_secret_value(), "***")
    return BmcError(f"the BMC refuses: {reason[:MAX_REASON_CHARACTERS]}", where=bmc.url)


def _explain_connection(cause: BaseException | None, bmc: Bmc) -> BmcError:
    if isinstance(cause, requests.exceptions.InvalidSchema):
        return BmcError("the BMC redirects to another address; use that one", where=bmc.url)
    if isinstance(cause, requests.Timeout):
        return BmcError("the BMC does not respond in time", where=bmc.url)
    if not isinstance(cause, requests.exceptions.SSLError):
        return BmcError(
            "the BMC cannot be reached", where=bmc.url, hint=f"Check that {bmc.url} is up."
        )
    parts = urlsplit(bmc.url)
    try:
        pem = ssl.get_server_certificate(
            (parts.hostname or "", parts.port or 443), timeout=TIMEOUTS[0]
        )
    except OSError:
        return BmcError("the BMC offers no supported version of TLS", where=bmc.url)
    found = hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).digest().hex(":").upper()
    return BmcError(
        (
            "the BMC's certificate is not the pinned one"
            if bmc.fingerprint
            else "the BMC's certificate is not signed by a trusted CA, and none is pinned"
        ),
        where=bmc.url,
        hint=f"No password was sent. If the BMC's web UI shows this fingerprint, pin it: {found}",
    )
