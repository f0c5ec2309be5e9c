"""Deliver JSON documents to a web server in the background."""

from __future__ import annotations

import logging
import queue
import threading
from collections.abc import Mapping

from agent.core.errors import SlipwayError
from installer.core.web import Patience, TryAgain, WebError, check_status, persist, request
from installer.core.web_server import Server

# Retry for as long as the installation runs. Only Delivery.close sets a deadline.
PATIENCE = Patience(total=float("inf"), attempt=20, first=1, longest=10)
# Only the response's status matters, so little of its body is read.
REPLY_BYTES = 4096

log = logging.getLogger("installer")


class Delivery:
    """POSTs documents to one server, in order, from a background thread.

    Transient failures are retried indefinitely. A document that the server rejects is dropped. No
    method raises, and only `close` blocks.
    """

    def __init__(self, name: str, server: Server, patience: Patience = PATIENCE) -> None:
        """Start the thread. Messages use `name`, because the server's URL may contain secrets."""
        self._name = name
        self._server = server
        self._patience = patience
        self._documents: queue.SimpleQueue[Mapping[str, object] | None] = queue.SimpleQueue()
        self._problem = ""
        self._abandoned = False
        self._thread = threading.Thread(target=self._deliver, daemon=True)
        self._thread.start()

    def send(self, document: Mapping[str, object]) -> None:
        """Queue a document for delivery."""
        self._documents.put(document)

    def close(self, seconds: float) -> str:
        """Wait up to `seconds` for the queue to empty. Return the last error, or ""."""
        self._documents.put(None)
        self._thread.join(seconds)
        if self._thread.is_alive():
            self._abandoned = True
            return f"{self._name}: {self._problem or 'no response'}; delivery abandoned"
        return f"{self._name}: {self._problem}" if self._problem else ""

    def _deliver(self) -> None:
        while not self._abandoned and (document := self._documents.get()) is not None:
            self._problem = self._deliver_one(document)
            if self._problem and not self._abandoned:
                log.warning("%s: %s", self._name, self._problem)

    def _deliver_one(self, document: Mapping[str, object]) -> str:
        """Deliver one document. Return the error, or "" on success."""
        try:
            persist(lambda: self._post(document), self._on_retry, self._patience)
        except SlipwayError as error:
            return error.message
        except Exception:
            log.exception("%s", self._name)
            return "internal installer error; see the log for details"
        return ""

    def _post(self, document: Mapping[str, object]) -> None:
        check_status(request(self._server, "POST", REPLY_BYTES, document=document), self._server)

    def _on_retry(self, reason: TryAgain, wait: float) -> None:
        self._problem = str(reason)
        if self._abandoned:
            raise WebError(self._problem)
        log.warning("%s: %s; trying again in %.1f s", self._name, reason, wait)
