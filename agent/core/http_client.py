"""HTTP requests with size limits, deadlines and retries, and errors that contain no secrets."""

from __future__ import annotations

import queue
import re
import ssl
import threading
import time
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from http.client import HTTPException
from math import inf
from typing import Any, TypeVar

import requests
import urllib3

from agent.core import wait
from agent.core.errors import SlipwayError
from agent.core.http_endpoint import HttpEndpoint
from agent.core.http_session import Timeout, create_session
from agent.core.wait import Backoff

TIMEOUT_SECONDS = (10, 30)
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
        attempt: The timeout for one request. A finite one makes it run in another thread.
        tries: The number of consecutive attempts that may fail without progress.
        first: The first delay between attempts, which doubles after each failure.
        longest: The maximum delay.
        monotonic: The clock.
        sleep: The function that waits.
    """

    total: float = 300
    attempt: float = 60
    tries: float = inf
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
    measure: Callable[[], int] = lambda: 0,
) -> T:
    """Call `ask` until it returns a result.

    Args:
        ask: Raises TransientHttpError to request a retry. Other exceptions propagate.
        retrying: Called with the reason and the delay in seconds before each retry.
        measure: Returns the bytes that the attempts have received so far.

    Raises:
        HttpError: A limit of the policy is reached.
    """
    end = patience.monotonic() + patience.total

    def attempt() -> T:
        if patience.attempt == inf:
            return ask()
        left = max(end - patience.monotonic(), patience.first)
        return _call_with_timeout(min(patience.attempt, left), ask)

    tries = Backoff(
        patience.first,
        patience.longest,
        patience.total,
        patience.monotonic,
        patience.sleep,
        patience.tries,
    )
    try:
        return wait.retry_with_backoff(attempt, TransientHttpError, retrying, tries, measure)
    except TransientHttpError as reason:
        if patience.total == inf:
            raise HttpError(f"failed after {patience.tries:g} attempts: {reason}") from None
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


@contextmanager
def open_response(
    server: HttpEndpoint,
    method: str,
    headers: Mapping[str, str],
    timeout: Timeout = TIMEOUT_SECONDS,
    **options: Any,
) -> Iterator[requests.Response]:
    """Send one request with these options of requests, and yield the response to read its body.

    Raises TransientHttpError or HttpError, also for a failure while the body is read.
    """
    bearer = server.token.get_secret_value() if server.token else ""
    authorization = {"Authorization": f"Bearer {bearer}"} if bearer else {}
    try:
        with (
            create_session(timeout, ca=server.ca, fingerprint=server.fingerprint) as session,
            session.request(
                method,
                server.url,
                headers={**headers, **authorization},
                proxies={"all": server.proxy} if server.proxy else {},
                stream=True,
                **options,
            ) as response,
        ):
            yield response
    except requests.exceptions.SSLError as error:
        raise _explain_tls(error, server) from None
    except (requests.exceptions.ChunkedEncodingError, urllib3.exceptions.ProtocolError):
        raise TransientHttpError("the response was truncated") from None
    except (requests.ConnectionError, requests.Timeout, urllib3.exceptions.HTTPError) as error:
        raise TransientHttpError(_reason(error)) from None
    except requests.TooManyRedirects:
        raise HttpError("the server redirects too often", where=str(server)) from None
    except requests.RequestException as error:
        raise HttpError(f"the request failed: {type(error).__name__}", where=str(server)) from None


def send_request(
    server: HttpEndpoint,
    method: str,
    limit_bytes: int,
    *,
    document: object = None,
    headers: Mapping[str, str] | None = None,
) -> HttpResponse:
    """Send one request and read the reply, at most one byte more than the limit.

    `document` is sent as JSON. Redirects are not followed. Raises TransientHttpError or HttpError.
    """
    with open_response(server, method, headers or {}, json=document, allow_redirects=False) as got:
        content = read_limited(got.iter_content(CHUNK_BYTES), limit_bytes)
    return HttpResponse(got.status_code, bytes(content), got.headers.get("Content-Type", ""))


def read_limited(chunks: Iterator[bytes], limit_bytes: int) -> bytearray:
    """Join the chunks, up to one byte more than the limit."""
    content = bytearray()
    for chunk in chunks:
        content += chunk
        if len(content) > limit_bytes:
            del content[limit_bytes + 1 :]
            break
    return content


def check_status(
    reply: HttpResponse, server: HttpEndpoint, success: Container[int] = SUCCESS_STATUSES
) -> None:
    """Raise TransientHttpError for a transient error status, and HttpError for any other."""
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
    body = _keep_printable(reply.content[:MAX_SHOWN_CHARACTERS].decode("utf-8", errors="replace"))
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
    # The chain may continue with an unrelated error that the caller is handling.
    causes = (OSError, HTTPException, urllib3.exceptions.HTTPError)
    while isinstance(inner := error.__cause__ or error.__context__, causes):
        error = inner
    return error


def _reason(error: BaseException) -> str:
    root = _root_cause(error)
    if isinstance(root, ssl.SSLCertVerificationError):
        return root.verify_message
    text = (root.strerror if isinstance(root, OSError) else None) or str(root)
    # urllib3 quotes a request's path without its server.
    return _keep_printable(re.sub(r"(?<=\S)\?\S+", "?***", text)) or type(root).__name__


def _keep_printable(text: str) -> str:
    """Remove the control characters from a server's text, which a terminal would obey."""
    return "".join(each if each.isprintable() else " " for each in text).strip()
