"""Posts the agent's status to the answer file's [webhook] until the node is ready.

The installer stores the URL and token with the secrets, so they are deleted after the last step. A
newer status replaces one that has not been delivered yet.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import requests
from pydantic import BaseModel, ConfigDict, SecretStr, ValidationError

from agent.core.http_session import create_session
from agent.lifecycle.first_boot.status import AgentStatus
from agent.node.config import WEBHOOK

log = logging.getLogger(__name__)


class WebhookTarget(BaseModel):
    """The webhook's endpoint. `fingerprint` is the certificate's SHA-256 in hexadecimal, or ""."""

    model_config = ConfigDict(frozen=True, extra="forbid")
    url: str
    fingerprint: str = ""
    token: SecretStr = SecretStr("")
    bmc_url: str = ""


@dataclass(frozen=True)
class WebhookTimeouts:
    """Timeouts and retry delays, in seconds.

    Attributes:
        request: The timeout of one request.
        first: The first retry delay, which doubles after each failure.
        longest: The maximum retry delay.
        close: How long the agent waits for the last delivery before it exits.
    """

    request: float = 30
    first: float = 1
    longest: float = 30
    close: float = 60


class StatusWebhook:
    """Posts the newest status from a background thread. Its methods never raise."""

    def __init__(
        self, target: WebhookTarget, patience: WebhookTimeouts = WebhookTimeouts()
    ) -> None:
        self._target = target
        self._patience = patience
        self._changed = threading.Condition()
        self._newest: AgentStatus | None = None
        self._closed = self._abandoned = False
        self._thread = threading.Thread(target=self._deliver, daemon=True)
        self._thread.start()

    def tell(self, status: AgentStatus) -> None:
        """Queue this status, replacing an older one that has not been delivered."""
        with self._changed:
            self._newest = status
            self._changed.notify_all()

    def close(self) -> None:
        """Wait a limited time for the last status to be delivered, then stop."""
        with self._changed:
            self._closed = True
            self._changed.notify_all()
        self._thread.join(self._patience.close)
        if self._thread.is_alive():
            self._abandoned = True
            log.warning("the final status could not be delivered to the webhook")

    def _deliver(self) -> None:
        pause = self._patience.first
        while not self._abandoned and (status := self._next()):
            if self._post(status):
                pause = self._patience.first
                continue
            with self._changed:
                self._newest = self._newest or status
            time.sleep(pause)
            pause = min(2 * pause, self._patience.longest)

    def _next(self) -> AgentStatus | None:
        """Wait for an undelivered status. Returns None after `close`."""
        with self._changed:
            self._changed.wait_for(lambda: self._newest or self._closed)
            status, self._newest = self._newest, None
            return status

    def _post(self, status: AgentStatus) -> bool:
        """Return True if the server accepted the status or rejected it permanently."""
        fingerprint, token = self._target.fingerprint, self._target.token.get_secret_value()
        try:
            with create_session(self._patience.request, fingerprint=fingerprint) as session:
                reply = session.post(
                    self._target.url,
                    json=status.model_dump(mode="json"),
                    headers={"Authorization": f"Bearer {token}"} if token else {},
                    allow_redirects=False,
                )
        except requests.RequestException as error:
            # The error's message may contain the URL, which may be secret.
            log.warning("the webhook request failed: %s", type(error).__name__)
            return False
        if not reply.ok:
            log.warning("the webhook responded with HTTP status %d", reply.status_code)
        return reply.status_code < 500 and reply.status_code not in (408, 425, 429)


@contextmanager
def open_webhook(
    path: Path = WEBHOOK, patience: WebhookTimeouts = WebhookTimeouts()
) -> Iterator[StatusWebhook | None]:
    """Open the node's webhook for one run of the agent. Yields None if none is configured."""
    target = read_webhook_target(path)
    if target is None:
        yield None
        return
    hook = StatusWebhook(target, patience)
    try:
        yield hook
    finally:
        hook.close()


def read_webhook_target(path: Path = WEBHOOK) -> WebhookTarget | None:
    """Return the answer file's webhook, until the secrets have been deleted."""
    try:
        return WebhookTarget.model_validate_json(path.read_bytes())
    except FileNotFoundError:
        return None
    except (OSError, ValidationError):
        log.warning("%s cannot be read, so the webhook is disabled", path)
        return None
