"""Serves the node's templates, and the release of an upgrade, to the previous release."""

from __future__ import annotations

import select
import socket
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

IDLE_SECONDS = 180.0


def serve_until_idle(listener: socket.socket, folder: Path, seconds: float = IDLE_SECONDS) -> None:
    """Serve a directory until no request has arrived for `seconds`, and no transfer is running."""
    handler = partial(SimpleHTTPRequestHandler, directory=str(folder))
    server = ThreadingHTTPServer(listener.getsockname(), handler, bind_and_activate=False)
    server.socket.close()
    server.socket = listener
    # Each transfer has a thread of its own.
    idle_threads = threading.active_count()
    while True:
        if select.select([listener], [], [], seconds)[0]:
            server.handle_request()
        elif threading.active_count() <= idle_threads:
            return
