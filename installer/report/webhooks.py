"""Report the installation to the webhooks of the answer file.

[webhook] is notified of the start, success or failure. [post-installation-webhook] is notified only
of success. docs/interfaces.md describes the payloads.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal

from pydantic import BaseModel, SecretStr

from agent.core.errors import SlipwayError
from agent.core.http_endpoint import HttpEndpoint
from agent.core.urls import split_credentials
from installer.answers.schema import Answer
from installer.report.delivery import DeliveryQueue
from installer.report.events import EventReporter

SCHEMA_VERSION = "1.0"
# The longest total time that unresponsive servers can delay the reboot.
CLOSE_TIMEOUT_SECONDS = 60.0
# Only the end of the log is sent, because that is where a failure shows.
MAX_LOG_BYTES = 1 << 20
# Masking shorter secrets would garble much of the log and protect nothing.
MIN_SECRET_LENGTH = 4

Document = Mapping[str, object]
log = logging.getLogger("installer")


class Webhooks:
    """The webhooks of one answer file. No method raises, and only `close` blocks."""

    def __init__(self, answer: Answer, identify: Callable[[], Document], log_path: Path) -> None:
        """Send the start event. `identify` returns the identity that answer servers receive."""
        self._answer = answer
        self._identify = identify
        self._machine = _build_or_empty(identify) if answer.webhook else {}
        self._log_path = log_path
        self._begin = time.monotonic()
        self._delivery = _open_webhook(answer)
        self._post_delivery = _open_post_installation(answer)
        self._send_event("start")

    def succeeded(self, describe: Callable[[], Document]) -> None:
        """Send the success event. `describe` returns the installed node's payload."""
        if not (self._delivery or self._post_delivery):
            return
        node = _build_or_empty(describe)
        if self._delivery:
            # Identify the server again, because its disks now hold the node.
            self._machine = _build_or_empty(self._identify) or self._machine
        self._send_event("success", node=node)
        hook = self._answer.post_installation_webhook
        if self._post_delivery and hook and node:
            token = {"token": hook.auth_token.get_secret_value()} if hook.auth_token else {}
            self._post_delivery.send({**node, **token})

    def failed(self, error: SlipwayError) -> None:
        """Send the failure event with the log."""
        parts = {"message": error.message, "where": error.where, "hint": error.hint}
        self._send_event(
            "failure",
            error={name: self._masked(text or "") for name, text in parts.items()},
            log=self._masked(self._read_log()),
        )

    def close(self, seconds: float) -> Iterator[str]:
        """Wait up to `seconds` for pending deliveries, and yield their errors."""
        end = time.monotonic() + seconds
        for delivery in filter(None, (self._delivery, self._post_delivery)):
            if problem := delivery.close(max(0.0, end - time.monotonic())):
                yield problem

    def _send_event(self, event: Literal["start", "success", "failure"], **fields: object) -> None:
        fqdn = self._answer.global_.fqdn
        if self._delivery:
            document = {
                "$schema": {"version": SCHEMA_VERSION},
                "event": event,
                "time": datetime.now(UTC).isoformat(),
                "seconds": round(time.monotonic() - self._begin, 3),
                "fqdn": fqdn if isinstance(fqdn, str) else "",
                "machine": self._machine,
                **fields,
            }
            self._delivery.send(document)

    def _masked(self, text: str) -> str:
        return mask_secrets(text, find_secrets(self._answer))

    def _read_log(self) -> str:
        try:
            content = self._log_path.read_bytes()[-MAX_LOG_BYTES:]
        except OSError as error:
            return f"the log cannot be read: {error.strerror}"
        return content.decode(errors="replace")


@contextmanager
def open_webhooks(
    answer: Answer,
    identify: Callable[[], Document],
    log_path: Path,
    report: EventReporter,
    close_seconds: float = CLOSE_TIMEOUT_SECONDS,
) -> Iterator[Webhooks]:
    """Yield the webhooks for an installation, then report failed deliveries as warnings."""
    hooks = Webhooks(answer, identify, log_path)
    try:
        yield hooks
    finally:
        for problem in hooks.close(close_seconds):
            report.message(f"warning: {problem}")


def mask_secrets(text: str, secrets: Iterable[str]) -> str:
    """Mask these secrets in the text. Tools may have echoed their input."""
    for secret in secrets:
        if len(secret) >= MIN_SECRET_LENGTH:
            text = text.replace(secret, "***")
    return text


def find_secrets(value: object) -> Iterator[str]:
    """Yield every secret in an answer."""
    if isinstance(value, SecretStr):
        yield value.get_secret_value()
    elif isinstance(value, str) and (credentials := split_credentials(value)[1]):
        # A token may stand alone, in place of the user name.
        yield credentials.partition(":")[2] or credentials
    elif isinstance(value, BaseModel):
        for _, part in value:
            yield from find_secrets(part)
    elif isinstance(value, tuple):
        for part in value:
            yield from find_secrets(part)


def _build_or_empty(describe: Callable[[], Document]) -> Document:
    """Return the document, or an empty one on error: a webhook must not fail an installation."""
    try:
        return describe()
    except Exception:
        log.exception("cannot build part of the webhook payload")
        return {}


def _open_webhook(answer: Answer) -> DeliveryQueue | None:
    hook = answer.webhook
    if hook is None:
        return None
    return DeliveryQueue(
        "[webhook]", HttpEndpoint(hook.url, hook.cert_fingerprint or "", hook.token)
    )


def _open_post_installation(answer: Answer) -> DeliveryQueue | None:
    hook = answer.post_installation_webhook
    if hook is None:
        return None
    return DeliveryQueue(
        "[post-installation-webhook]", HttpEndpoint(hook.url, hook.cert_fingerprint or "")
    )
