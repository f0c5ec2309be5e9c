"""An HTTP client with certificate pinning, response size limits and retries."""

from __future__ import annotations

import logging
import queue
import ssl
import threading
import time
from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TypeVar

import requests

from agent.core import wait
from agent.core.errors import SlipwayError
from agent.core.tls_pinning import PinnedAdapter
from agent.core.wait import Backoff
from installer.core.http_endpoint import HttpEndpoint

# urllib3 logs complete URLs, which may contain secrets.
logging.getLogger("urllib3").setLevel(logging.WARNING)

CHUNK_BYTES = 1 << 16
MAX_SHOWN_CHARACTERS = 200
SUCCESS_STATUSES = range(200, 300)
REDIRECT_STATUSES = (301, 302, 303, 307, 308)
# Request Timeout, Too Early and Too Many Requests. All 5xx statuses are retried as well.
TRANSIENT_STATUSES = (408, 425, 429)
# OpenSSL's error codes for a certificate that is not yet valid or has expired.
CERTIFICATE_TIME_ERRORS = (9, 10)

T = TypeVar("T")


class HttpError(SlipwayError):
    """A request failed, and retrying it would not help."""


class TransientHttpError(Exception):
    """A request failed for a reason that may be transient."""


@dataclass(frozen=True)
class RetryPolicy:
    """A retry policy. Times are in seconds.

    Attributes:
        total: The timeout for all attempts together.
        attempt: The timeout for one request.
        first: The first delay between attempts, which doubles after each failure.
        longest: The maximum delay.
        monotonic: The clock.
        sleep: The function that waits.
    """

    total: float = 300
    attempt: float = 60
    first: float = 1
    longest: float = 30
    monotonic: Callable[[], float] = time.monotonic
    sleep: Callable[[float], None] = time.sleep


@dataclass(frozen=True)
class HttpResponse:
    """An HTTP response. `kind` is its Content-Type."""

    status: int
    content: bytes
    kind: str


def retry_request(
    ask: Callable[[], T],
    retrying: Callable[[TransientHttpError, float], None],
    patience: RetryPolicy,
) -> T:
    """Call `ask` until it returns a result.

    Args:
        ask: Raises TransientHttpError to request a retry. Other exceptions propagate.
        retrying: Called with the reason and the delay in seconds before each retry.

    Raises:
        HttpError: The total timeout has expired.
    """
    end = patience.monotonic() + patience.total

    def attempt() -> T:
        left = max(end - patience.monotonic(), patience.first)
        return _call_with_timeout(min(patience.attempt, left), ask)

    tries = Backoff(
        patience.first, patience.longest, patience.total, patience.monotonic, patience.sleep
    )
    try:
        return wait.retry_with_backoff(attempt, TransientHttpError, retrying, tries)
    except TransientHttpError as reason:
        raise HttpError(
            f"no success within {patience.total:g} seconds; last error: {reason}"
        ) from None


def _call_with_timeout(seconds: float, ask: Callable[[], T]) -> T:
    """Limit the duration of a whole request. Socket timeouts only limit the gaps between bytes."""
    results: queue.SimpleQueue[T | Exception] = queue.SimpleQueue()

    def work() -> None:
        try:
            results.put(ask())
        except Exception as error:
            results.put(error)

    threading.Thread(target=work, daemon=True).start()
    try:
        result = results.get(timeout=seconds)
    except queue.Empty:
        raise TransientHttpError(f"no complete response within {seconds:.0f} seconds") from None
    if isinstance(result, Exception):
        raise result
    return result


def send_request(
    server: HttpEndpoint,
    method: str,
    limit_bytes: int,
    *,
    document: object = None,
    headers: Mapping[str, str] | None = None,
) -> HttpResponse:
    """Send one request and read the reply, at most one byte more than the limit.

    document: sent as JSON. Redirects are not followed. Raises TransientHttpError, HttpError.
    """
    bearer = server.token.get_secret_value() if server.token else ""
    authorization = {"Authorization": f"Bearer {bearer}"} if bearer else {}
    with requests.Session() as session:
        session.trust_env = False
        session.mount("https://", PinnedAdapter(server.fingerprint))
        try:
            response = session.request(
                method,
                server.url,
                json=document,
                headers={**(headers or {}), **authorization},
                timeout=(10, 30),
                allow_redirects=False,
                stream=True,
                verify=not server.fingerprint,
            )
            content = _read(response, limit_bytes)
        except requests.exceptions.SSLError as error:
            raise _explain_tls(error, server) from None
        except (requests.ConnectionError, requests.Timeout) as error:
            raise TransientHttpError(_reason(error)) from None
        except requests.exceptions.ChunkedEncodingError:
            raise TransientHttpError("the response was truncated") from None
        except requests.RequestException as error:
            raise HttpError(type(error).__name__, where=str(server)) from None
    return HttpResponse(response.status_code, content, response.headers.get("Content-Type", ""))


def _read(response: requests.Response, limit_bytes: int) -> bytes:
    content = b""
    with response:
        for chunk in response.iter_content(CHUNK_BYTES):
            content += chunk
            if len(content) > limit_bytes:
                break
    return content[: limit_bytes + 1]


def check_status(
    reply: HttpResponse, server: HttpEndpoint, success: Container[int] = SUCCESS_STATUSES
) -> None:
    """Raise TransientHttpError for a transient error status, and HttpError for other failures."""
    status = reply.status
    if status in success:
        return
    if status in TRANSIENT_STATUSES or status >= 500:
        raise TransientHttpError(f"HTTP status {status}")
    if status in REDIRECT_STATUSES:
        raise HttpError(
            f"HTTP status {status}: the server redirects, which is not followed",
            where=str(server),
            hint="Use the URL that the server redirects to.",
        )
    body = reply.content[:MAX_SHOWN_CHARACTERS].decode("utf-8", errors="replace")
    body = "".join(character if character.isprintable() else " " for character in body).strip()
    if server.token:
        body = body.replace(server.token.get_secret_value(), "***")
    raise HttpError(f"HTTP status {status}", where=str(server), hint=body or None)


def _explain_tls(error: requests.exceptions.SSLError, server: HttpEndpoint) -> Exception:
    root = _root_cause(error)
    if isinstance(root, ssl.SSLError) and not isinstance(root, ssl.SSLCertVerificationError):
        return TransientHttpError(_reason(error))
    if (
        isinstance(root, ssl.SSLCertVerificationError)
        and root.verify_code in CERTIFICATE_TIME_ERRORS
    ):
        # The live system may still be waiting for NTP to correct its clock.
        clock = f"{datetime.now(UTC):%Y-%m-%d %H:%M} UTC"
        return TransientHttpError(f"{_reason(error)}, by this host's clock: {clock}")
    hint = f"Give the server's fingerprint with {server.fingerprint_key}."
    if server.fingerprint:
        hint = f"Either {server.fingerprint_key} is out of date or this is another server."
    return HttpError(
        f"the server's certificate is not trusted: {_reason(error)}", where=str(server), hint=hint
    )


def _root_cause(error: BaseException) -> BaseException:
    """Return the innermost cause. Outer exceptions contain the URL, which may hold secrets."""
    while inner := error.__cause__ or error.__context__:
        error = inner
    return error


def _reason(error: BaseException) -> str:
    root = _root_cause(error)
    if isinstance(root, ssl.SSLCertVerificationError):
        return root.verify_message
    return (root.strerror if isinstance(root, OSError) else None) or str(root)
