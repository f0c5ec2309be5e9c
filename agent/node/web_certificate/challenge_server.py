"""The web server that answers HTTP-01 challenges, only while a certificate is being ordered."""

from __future__ import annotations

import re
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer
from threading import Thread

from agent.core.errors import ErrorCode, SlipwayError

CHALLENGE_PATH = re.compile(r"/\.well-known/acme-challenge/([A-Za-z0-9_-]{1,200})")


class _Server(ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, folder: Path, address: str, port: int) -> None:
        self.folder = folder
        self.address_family = socket.AF_INET6 if ":" in address else socket.AF_INET
        super().__init__((address, port), _Handler)

    def server_bind(self) -> None:
        if self.address_family == socket.AF_INET6:
            self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, False)
        super().server_bind()

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore a client that disconnects."""


class _Handler(BaseHTTPRequestHandler):
    server: _Server
    timeout = 10

    def do_GET(self) -> None:
        body = b""
        if match := CHALLENGE_PATH.fullmatch(self.path):
            with suppress(FileNotFoundError):
                body = (self.server.folder / match[1]).read_bytes()
        self.send_response_only(HTTPStatus.OK if body else HTTPStatus.NOT_FOUND)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        """Keep requests out of the command's output."""


@contextmanager
def serve_challenges(folder: Path, address: str, port: int) -> Iterator[None]:
    """Serve the tokens in a directory; on all addresses if none is given. Raises SlipwayError."""
    everywhere = "::" if socket.has_dualstack_ipv6() else "0.0.0.0"
    try:
        server = _Server(folder, address or everywhere, port)
    except OSError as error:
        raise SlipwayError(
            f"the HTTP-01 challenge cannot be served on port {port}: {error.strerror}",
            hint="Choose another --http-address or --http-port, or use --dns-hook.",
            code=ErrorCode.UNAVAILABLE,
        ) from error
    with server:
        Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
