"""Download large files over HTTP."""

from __future__ import annotations

import hashlib
import logging
from pathlib import Path

import requests

from agent.core.errors import SlipwayError
from installer.core.web import Patience, Reply, TryAgain, WebError, check_status, persist
from installer.core.web_server import Server

# This is long enough for a server that is restarting or serving a whole rack.
PATIENCE = Patience(total=600, attempt=600)
# The connect and read timeouts in seconds.
TIMEOUTS = (10, 60)
CHUNK_BYTES = 1 << 20

log = logging.getLogger(__name__)


def download(url: str, path: Path, patience: Patience = PATIENCE) -> str:
    """Download a file and return its SHA-256. A transient failure restarts the download.

    Raises:
        SlipwayError: The download failed.
        OSError: The file cannot be written.
    """

    def retrying(reason: TryAgain, wait: float) -> None:
        log.warning("%s: %s; trying again in %.1f s", url, reason, wait)

    try:
        return persist(lambda: _attempt(url, path), retrying, patience)
    except WebError as error:
        raise SlipwayError(
            f"the file cannot be downloaded: {error.message}",
            where=url,
            hint="No disk was changed.",
        ) from None


def _attempt(url: str, path: Path) -> str:
    with requests.Session() as session:
        session.trust_env = False
        try:
            with session.get(url, stream=True, timeout=TIMEOUTS) as response:
                check_status(Reply(response.status_code, b"", ""), Server(url))
                return _write(response, path)
        except requests.RequestException as error:
            raise TryAgain(f"{type(error).__name__}: {error}") from None


def _write(response: requests.Response, path: Path) -> str:
    digest = hashlib.sha256()
    with path.open("wb") as file:
        for chunk in response.iter_content(CHUNK_BYTES):
            digest.update(chunk)
            file.write(chunk)
    return digest.hexdigest()
