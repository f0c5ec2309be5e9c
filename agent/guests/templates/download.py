"""HTTP for templates: small documents, and large files whose transfer is resumed."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import TypeVar

import requests
from urllib3.exceptions import HTTPError

from agent.guests.templates.catalogue import TemplateError, escape_control_characters
from agent.guests.templates.free_space import reserve_space

CHUNK_BYTES = 1 << 16
TIMEOUT_SECONDS = (10, 30)
OK, PARTIAL_CONTENT, RANGE_NOT_SATISFIABLE = 200, 206, 416
# Request timeout, too early, too many requests; and all errors of the server.
RETRYABLE_STATUSES = (408, 425, 429, *range(500, 600))
# Compression in transit would change the file's length.
NO_COMPRESSION_HEADERS = {"Accept-Encoding": "identity"}

DownloadProgress = Callable[[int, int | None], None]
T = TypeVar("T")


class TransferInterruptedError(Exception):
    """The transfer was interrupted, and resuming it may succeed."""


@dataclass(frozen=True)
class DownloadRetryPolicy:
    """The retry policy for downloads.

    Attributes:
        tries: The number of consecutive attempts that may bring no data.
        pause: The seconds before the second attempt; it doubles each time.
    """

    tries: int = 5
    pause: float = 1.0


@dataclass(frozen=True)
class HttpClient:
    """An HTTP client. `ca` is a PEM certificate to trust instead of the system's CAs."""

    ca: str = ""
    proxy: str = ""
    patience: DownloadRetryPolicy = DownloadRetryPolicy()

    def read(self, url: str, limit_bytes: int) -> bytes:
        """Return a small document. Raises TemplateError.

        A request over TLS must not be redirected to, or through, a URL without TLS.
        """

        def attempt() -> bytes:
            with self._get(url, {}) as response:
                passed = [place.url for place in (*response.history, response)]
                if url.startswith("https:") and any(not x.startswith("https:") for x in passed):
                    raise TemplateError("the server redirects to a URL without TLS", where=url)
                content = bytearray()
                for chunk in _chunks(response):
                    content += chunk
                    if len(content) > limit_bytes:
                        raise TemplateError(f"is larger than {limit_bytes} bytes", where=url)
                return bytes(content)

        return self._retry(attempt, url, lambda: 0)

    def describe(self, url: str) -> tuple[str, int | None]:
        """Return a file's media type and size without downloading it. Raises TemplateError."""

        def attempt() -> tuple[str, int | None]:
            with self._get(url, {}) as response, closing(response):
                media_type = response.headers.get("Content-Type", "").partition(";")[0]
                return media_type, _read_length(response)

        return replace(self, patience=DownloadRetryPolicy(tries=1))._retry(attempt, url, lambda: 0)

    def download(
        self, url: str, target: Path, size: int | None, progress: DownloadProgress
    ) -> None:
        """Download a file, resuming from what `target` already has. Raises TemplateError.

        `size` is the expected size in bytes, or None if it is unknown.
        """

        def attempt() -> None:
            have = _size(target)
            if have and have == size:
                return
            if size is not None and have > size:
                have = _discard(target)
            header = {"Range": f"bytes={have}-"} if have else {}
            with self._get(url, header) as response:
                if response.status_code == RANGE_NOT_SATISFIABLE:
                    _discard(target)
                    raise TransferInterruptedError("the server cannot resume the download")
                if response.status_code != PARTIAL_CONTENT:
                    have = _discard(target)
                _receive(response, target, have, size, progress)

        self._retry(attempt, url, lambda: _size(target))

    def _retry(self, attempt: Callable[[], T], where: str, measure: Callable[[], int]) -> T:
        """Retry the attempt. One that increases `measure`, the bytes received, is not counted."""
        failures, most, pause = 0, measure(), self.patience.pause
        while True:
            try:
                return attempt()
            except (TransferInterruptedError, requests.ConnectionError, requests.Timeout) as error:
                reason = _reason(error)
            except requests.RequestException as error:
                raise TemplateError(f"cannot be fetched: {_reason(error)}", where=where) from None
            if measure() > most:
                failures, most, pause = 0, measure(), self.patience.pause
                continue
            failures += 1
            if failures >= self.patience.tries:
                raise TemplateError(f"failed after {failures} attempts: {reason}", where=where)
            time.sleep(pause)
            pause *= 2

    @contextmanager
    def _get(self, url: str, headers: dict[str, str]) -> Iterator[requests.Response]:
        with requests.Session() as session, self._trusted() as verify:
            session.trust_env = False
            response = session.get(
                url,
                headers={**NO_COMPRESSION_HEADERS, **headers},
                timeout=TIMEOUT_SECONDS,
                stream=True,
                verify=verify,
                proxies={"http": self.proxy, "https": self.proxy} if self.proxy else {},
            )
            status = escape_control_characters(
                f"the server returned {response.status_code} {response.reason}"
            )
            if response.status_code in RETRYABLE_STATUSES:
                raise TransferInterruptedError(status)
            if response.status_code not in (OK, PARTIAL_CONTENT, RANGE_NOT_SATISFIABLE):
                raise TemplateError(status, where=url)
            yield response

    @contextmanager
    def _trusted(self) -> Iterator[bool | str]:
        if not self.ca:
            yield True
            return
        with NamedTemporaryFile("w", prefix="slipway-", suffix=".pem") as file:
            file.write(self.ca)
            file.flush()
            yield file.name


def _receive(
    response: requests.Response,
    target: Path,
    have: int,
    size: int | None,
    progress: DownloadProgress,
) -> None:
    """Append the response body. Raises TemplateError, TransferInterruptedError."""
    length = _read_length(response)
    total = None if length is None else have + length
    if None not in (size, total) and size != total:
        raise TemplateError(
            f"the file has {total} bytes, the catalogue says {size}", where=response.url
        )
    expected = size if size is not None else total
    with target.open("ab") as file:
        reserve_space(target, have, expected)
        for chunk in _chunks(response):
            have += len(chunk)
            if expected is None:
                reserve_space(target, have, None)
            elif have > expected:
                raise TemplateError(f"received more than {expected} bytes", where=response.url)
            file.write(chunk)
            progress(have, expected)
    if expected is not None and have < expected:
        raise TransferInterruptedError(f"received only {have} of {expected} bytes")


def _read_length(response: requests.Response) -> int | None:
    length = response.headers.get("Content-Length", "")
    return int(length) if re.fullmatch("[0-9]{1,19}", length) else None


def _chunks(response: requests.Response) -> Iterator[bytes]:
    """Yield the body, up to the last byte that arrives. Raises TransferInterruptedError."""
    try:
        while chunk := response.raw.read1(CHUNK_BYTES):
            yield chunk
    except HTTPError as error:
        raise TransferInterruptedError(_reason(error)) from None


def _size(path: Path) -> int:
    return path.stat().st_size if path.exists() else 0


def _discard(target: Path) -> int:
    target.unlink(missing_ok=True)
    return 0


def _reason(error: Exception) -> str:
    """Return the innermost reason, without the objects that requests and urllib3 wrap it in."""
    inner = error.args[0] if error.args else error
    inner = getattr(inner, "reason", inner)
    # urllib3 quotes a request's path without its server.
    text = re.sub(r"(?<=\S)\?\S+", "?***", str(inner).rpartition(">: ")[2])
    return escape_control_characters(text) or type(error).__name__
