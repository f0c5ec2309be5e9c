"""The read-only HTTP server that serves this node's reports to the dashboard and other members.

It listens on loopback only; members connect through the cluster's tunnel. Reports contain no
secrets, so every local account may request them. They are cached briefly, so that many open
dashboards cost no more than one.

Each request runs in its own process. A slow subject therefore does not delay another, and the
process has no threads, so it can safely fork the collectors.
"""

from __future__ import annotations

import fcntl
import os
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from socketserver import ForkingMixIn

from agent.overview.model import SUBJECTS, NodeReport, ReportSection, ReportSubject

CollectFunction = Callable[[ReportSubject], dict[str, ReportSection]]
# systemd creates this directory when the server starts, and deletes it when the server exits.
CACHE_DIR = Path("/run/slipway-overview")
CACHE_SECONDS = 3.0
# The backup report is cached longer, because it reads directories on remote servers.
BACKUP_CACHE_SECONDS = 300.0
# The server exits after this idle time, and systemd starts it again on the next request. The
# notifier polls more often than this, because a restart costs more than staying up.
IDLE_SECONDS = 150.0
# The timeout for a client that sends nothing.
CLIENT_TIMEOUT = 5.0


def delete_cached_report(subject: ReportSubject) -> None:
    """Delete the cached report on a subject. Raises OSError."""
    (CACHE_DIR / subject).unlink(missing_ok=True)


class OverviewServer(ForkingMixIn, HTTPServer):
    """An HTTP server on an already listening socket. `folder` is its private cache directory."""

    def __init__(self, listening: socket.socket, collect: CollectFunction, folder: Path) -> None:
        super().__init__(listening.getsockname()[:2], ReportHandler, bind_and_activate=False)
        self.socket.close()
        self.socket = listening
        self.timeout = IDLE_SECONDS
        self._collect = collect
        self._folder = folder
        self._idle = False

    def answer(self, subject: ReportSubject) -> bytes:
        """Return the JSON report on a subject, from the cache unless that has expired."""
        max_age = BACKUP_CACHE_SECONDS if subject == "backups" else CACHE_SECONDS
        with open(self._folder / subject, "a+b") as cache:
            fcntl.flock(cache, fcntl.LOCK_EX)
            status = os.fstat(cache.fileno())
            # The clock may have been set back.
            if status.st_size and abs(time.time() - status.st_mtime) < max_age:
                cache.seek(0)
                return cache.read()
            document = NodeReport(parts=self._collect(subject), heard=0).model_dump_json().encode()
            cache.truncate(0)
            cache.write(document)
            return document

    def handle_timeout(self) -> None:
        """Mark the server as idle unless a request is still running."""
        super().handle_timeout()
        self._idle = not self.active_children

    def serve_until_idle(self) -> None:
        """Handle requests until none has arrived for `IDLE_SECONDS`."""
        while not self._idle:
            self.handle_request()
            self.collect_children()


class ReportHandler(BaseHTTPRequestHandler):
    """Handles one request for a report."""

    timeout = CLIENT_TIMEOUT
    server: OverviewServer

    def do_GET(self) -> None:
        """Send the report that the path names."""
        subject = next((each for each in SUBJECTS if self.path == f"/{each}"), None)
        if subject is None:
            self.send_error(HTTPStatus.NOT_FOUND)
            return
        document = self.server.answer(subject)
        # The client may have disconnected.
        with suppress(ConnectionError):
            self.send_response(HTTPStatus.OK)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(document)))
            self.end_headers()
            self.wfile.write(document)

    def log_message(self, format: str, *arguments: object) -> None:
        """Log nothing, because requests arrive every few seconds."""
