"""Download large files over HTTP."""

from __future__ import annotations

import hashlib
import logging
from pathlib import Path

import requests

from agent.core.errors import SlipwayError
from agent.core.urls import mask_secrets
from installer.core.http_client import (
    HttpError,
    HttpResponse,
    RetryPolicy,
    TransientHttpError,
    check_status,
    retry_request,
)
from installer.core.http_endpoint import HttpEndpoint

# This is long enough for a server that is restarting or serving a whole rack.
DOWNLOAD_RETRY_POLICY = RetryPolicy(total=600, attempt=600)
# The connect and read timeouts in seconds.
SOCKET_TIMEOUTS = (10, 60)
CHUNK_BYTES = 1 << 20

log = logging.getLogger(__name__)


def download_file(url: str, path: Path, patience: RetryPolicy = DOWNLOAD_RETRY_POLICY) -> str:
    """Download a file and return its SHA-256. A transient failure restarts the download.

    Raises:
        SlipwayError: The download failed.
        OSError: The file cannot be written.
    """

    def retrying(reason: TransientHttpError, wait: float) -> None:
        log.warning(
            "%s: %s; trying again in %.1f s", mask_secrets(url), mask_secrets(str(reason)), wait
        )

    try:
        return retry_request(lambda: _attempt(url, path), retrying, patience)
    except HttpError as error:
        raise SlipwayError(
            f"the file cannot be downloaded: {error.message}",
            where=url,
            hint="No disk was changed.",
        ) from None


def _attempt(url: str, path: Path) -> str:
    with requests.Session() as session:
        session.trust_env = False
        try:
            with session.get(url, stream=True, timeout=SOCKET_TIMEOUTS) as response:
                check_status(HttpResponse(response.status_code, b"", ""), HttpEndpoint(url))
                return _write(response, path)
        except requests.RequestException as error:
            raise TransientHttpError(f"{type(error).__name__}: {error}") from None


def _write(response: requests.Response, path: Path) -> str:
    digest = hashlib.sha256()
    with path.open("wb") as file:
        for chunk in response.iter_content(CHUNK_BYTES):
            digest.update(chunk)
            file.write(chunk)
    return digest.hexdigest()
