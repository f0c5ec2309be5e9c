"""Deliver JSON documents to a web server in the background."""

from __future__ import annotations

import logging
import queue
import threading
from collections.abc import Mapping

from agent.core.errors import SlipwayError
from agent.core.http_client import (
    HttpError,
    RetryPolicy,
    TransientHttpError,
    check_status,
    retry_request,
    send_request,
)
from agent.core.http_endpoint import HttpEndpoint

# Retry for as long as the installation runs. Only Delivery.close sets a deadline.
RETRY_POLICY = RetryPolicy(total=float("inf"), attempt=20, first=1, longest=10)
# Only the response's status matters, so little of its body is read.
MAX_RESPONSE_BYTES = 4096

log = logging.getLogger("installer")


class DeliveryQueue:
    """POSTs documents to one server, in order, from a background thread.

    Transient failures are retried indefinitely. A document that the server rejects is dropped. No
    method raises, and only `close` blocks.
    """

    def __init__(
        self, name: str, server: HttpEndpoint, patience: RetryPolicy = RETRY_POLICY
    ) -> None:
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
            retry_request(lambda: self._post(document), self._on_retry, self._patience)
        except SlipwayError as error:
            return error.message
        except Exception:
            log.exception("%s", self._name)
            return "internal installer error; see the log for details"
        return ""

    def _post(self, document: Mapping[str, object]) -> None:
        check_status(
            send_request(self._server, "POST", MAX_RESPONSE_BYTES, document=document), self._server
        )

    def _on_retry(self, reason: TransientHttpError, wait: float) -> None:
        self._problem = str(reason)
        if self._abandoned:
            raise HttpError(self._problem)
        log.warning("%s: %s; trying again in %.1f s", self._name, reason, wait)
