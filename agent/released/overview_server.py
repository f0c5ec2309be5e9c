"""The forking HTTP server of 0.1.0 and 0.2.0, which the node's service has replaced."""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from socketserver import ForkingMixIn

from agent.monitoring.overview.model import SUBJECTS, ReportSection, ReportSubject
from agent.monitoring.overview.reports import read_cached_report

CollectFunction = Callable[[ReportSubject], dict[str, ReportSection]]
# The server exits after this idle time, and systemd starts it again on the next request. The
# notifier polls more often than this, because a restart costs more than staying up.
IDLE_SECONDS = 150.0
# The timeout for a client that sends nothing.
CLIENT_TIMEOUT = 5.0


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
        return read_cached_report(subject, self._collect, self._folder)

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
