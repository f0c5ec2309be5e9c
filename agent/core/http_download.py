"""Downloads over HTTP: small documents, and large files whose transfer is resumed."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from http import HTTPStatus
from math import inf
from pathlib import Path
from typing import TypeVar

import requests

from agent.core.http_client import (
    CHUNK_BYTES,
    TIMEOUT_SECONDS,
    HttpError,
    HttpResponse,
    RetryPolicy,
    TransientHttpError,
    check_status,
    open_response,
    read_limited,
    retry_request,
)
from agent.core.http_endpoint import HttpEndpoint
from agent.core.http_session import Timeout

# A download may take any time, as long as data arrives.
PATIENT = RetryPolicy(total=inf, attempt=inf, tries=5)
ONE_TRY = replace(PATIENT, tries=1)
STATUSES = (HTTPStatus.OK, HTTPStatus.PARTIAL_CONTENT, HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE)
# Compression in transit would change the file's length.
NO_COMPRESSION_HEADERS = {"Accept-Encoding": "identity"}

# The arguments are the bytes received, and the total size if it is known.
DownloadProgress = Callable[[int, int | None], None]
# Receives the file and the same numbers before more is written, and raises if the disk is too full.
ReserveSpace = Callable[[Path, int, int | None], None]
T = TypeVar("T")


@dataclass(frozen=True)
class Downloader:
    """Follows redirects, and retries after transient failures. Its methods raise HttpError.

    Attributes:
        ca: The CAs to trust instead of the system's, as PEM text.
        retrying: Called with the reason and the delay in seconds before each retry.
    """

    ca: str = ""
    proxy: str = ""
    patience: RetryPolicy = PATIENT
    timeout: Timeout = TIMEOUT_SECONDS
    retrying: Callable[[TransientHttpError, float], None] = lambda reason, wait: None

    def read(self, url: str, limit_bytes: int) -> bytes:
        """Return a small document.

        A request over TLS must not be redirected to, or through, a URL without TLS.
        """

        def attempt() -> bytes:
            with self._get(url, {}) as response:
                passed = [place.url for place in (*response.history, response)]
                if url.startswith("https:") and any(not x.startswith("https:") for x in passed):
                    raise HttpError("the server redirects to a URL without TLS")
                content = read_limited(_read_chunks(response), limit_bytes)
            if len(content) > limit_bytes:
                raise HttpError(f"is larger than {limit_bytes} bytes")
            return bytes(content)

        return self._retry(attempt, url)

    def describe(self, url: str) -> tuple[str, int | None]:
        """Return a file's media type and size without downloading it."""

        def attempt() -> tuple[str, int | None]:
            with self._get(url, {}) as response:
                media_type = response.headers.get("Content-Type", "").partition(";")[0]
                return media_type, _read_length(response)

        return replace(self, patience=ONE_TRY)._retry(attempt, url)

    def download(
        self,
        url: str,
        target: Path,
        size: int | None = None,
        progress: DownloadProgress = lambda done, size: None,
        reserve: ReserveSpace = lambda path, done, size: None,
    ) -> None:
        """Download a file, resuming from what `target` already has. Also raises OSError.

        `size` is the expected size in bytes, or None if it is unknown.
        """

        def attempt() -> None:
            have = _measure(target)
            if have and have == size:
                return
            if size is not None and have > size:
                target.unlink()
                have = 0
            with self._get(url, {"Range": f"bytes={have}-"} if have else {}) as response:
                if response.status_code != HTTPStatus.PARTIAL_CONTENT:
                    target.unlink(missing_ok=True)
                if response.status_code == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
                    raise TransientHttpError("the server cannot resume the download")
                _append_body(response, target, size, progress, reserve)

        self._retry(attempt, url, lambda: _measure(target))

    def _retry(
        self, attempt: Callable[[], T], url: str, measure: Callable[[], int] = lambda: 0
    ) -> T:
        try:
            return retry_request(attempt, self.retrying, self.patience, measure)
        except HttpError as error:
            raise HttpError(error.message, where=url) from None

    @contextmanager
    def _get(self, url: str, headers: dict[str, str]) -> Iterator[requests.Response]:
        server = HttpEndpoint(url, ca=self.ca, proxy=self.proxy)
        with open_response(server, "GET", NO_COMPRESSION_HEADERS | headers, self.timeout) as got:
            check_status(HttpResponse(got.status_code, b"", ""), server, STATUSES)
            yield got


def _append_body(
    response: requests.Response,
    target: Path,
    size: int | None,
    progress: DownloadProgress,
    reserve: ReserveSpace,
) -> None:
    have, length = _measure(target), _read_length(response)
    total = None if length is None else have + length
    if None not in (size, total) and size != total:
        raise HttpError(f"the file has {total} bytes, the catalogue says {size}")
    expected = size if size is not None else total
    with target.open("ab") as file:
        reserve(target, have, expected)
        for chunk in _read_chunks(response):
            have += len(chunk)
            if expected is None:
                reserve(target, have, None)
            elif have > expected:
                raise HttpError(f"received more than {expected} bytes")
            file.write(chunk)
            progress(have, expected)
    if expected is not None and have < expected:
        raise TransientHttpError(f"received only {have} of {expected} bytes")


def _read_length(response: requests.Response) -> int | None:
    length = response.headers.get("Content-Length", "")
    return int(length) if re.fullmatch("[0-9]{1,19}", length) else None


def _read_chunks(response: requests.Response) -> Iterator[bytes]:
    """Unlike `iter_content`, this also yields the last bytes before an interruption."""
    while chunk := response.raw.read1(CHUNK_BYTES):
        yield chunk


def _measure(path: Path) -> int:
    return path.stat().st_size if path.exists() else 0
