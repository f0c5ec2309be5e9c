"""The HTTP channels: the webhook, which gets each alert, and the heartbeat."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass
from urllib.parse import unquote, urlsplit

import requests

from agent.core.errors import TransientError
from agent.core.http_session import create_session
from agent.monitoring.alerts.errors import MAX_REPLY_LENGTH, MessageRejectedError
from agent.monitoring.alerts.formatting import format_one_line
from agent.monitoring.alerts.model import Notification
from agent.monitoring.alerts.receivers import WebhookPayload, build_payload
from agent.monitoring.alerts.settings import SECRET_MASK
from agent.monitoring.alerts.validators import WebhookFormat
from agent.node import config

REQUEST_TIMEOUT = 20
READ_BYTES = 4096
# These statuses reject the message itself, so sending it again cannot help.
REJECTION_STATUSES = (400, 413, 415, 422)
# A proxy returns these statuses when it cannot, or will not, reach the server.
PROXY_FAILURE_STATUSES = (403, 407, 502, 503, 504)
# Parts of a URL with at least this many characters may be tokens.
TOKEN_LENGTH = 6


@dataclass(frozen=True)
class _Reply:
    """An HTTP result. `status` is None without a response; `summary` contains no secrets."""

    status: int | None
    summary: str


def post_notification(letter: Notification, url: str, kind: WebhookFormat = "auto") -> str:
    """Send a message and return the server's reply. Raises MessageRejectedError, TransientError."""
    return _call(url, build_payload(letter, url, kind))


def send_heartbeat(url: str) -> None:
    """Send the heartbeat, which reports that no alert is critical. Raises TransientError."""
    _call(url, None)


def _call(url: str, payload: WebhookPayload | None) -> str:
    proxy = config.read_proxy()
    reply = _request(url, payload, proxy)
    summary = reply.summary
    # A proxy for the internet often cannot reach local receivers, and its own failure is an alert.
    if proxy and reply.status in (None, *PROXY_FAILURE_STATUSES):
        reply = _request(url, payload, "")
        summary = f"through the proxy: {summary}; directly: {reply.summary}"
    if reply.status in range(200, 300):
        return summary
    if reply.status in range(300, 400):
        raise TransientError(summary, hint="Redirects are not followed. Configure the final URL.")
    raise (MessageRejectedError if reply.status in REJECTION_STATUSES else TransientError)(summary)


def _request(url: str, payload: WebhookPayload | None, proxy: str) -> _Reply:
    server = urlsplit(url).hostname
    try:
        with (
            create_session(REQUEST_TIMEOUT, use_environment=True) as session,
            session.request(
                "POST" if payload else "GET",
                url,
                data=payload.body if payload else None,
                params=payload.parameters if payload else None,
                headers={"Content-Type": payload.content_type} if payload else None,
                proxies={"http": proxy, "https": proxy} if proxy else None,
                allow_redirects=False,
                stream=True,
            ) as response,
        ):
            status, body = response.status_code, _read_excerpt(response, url)
    except (requests.RequestException, ValueError) as error:
        return _Reply(None, f"{server} cannot be reached: {_root_cause(error)}")
    return _Reply(status, f"{server} responded with HTTP status {status}{body and ': '}{body}")


def _read_excerpt(response: requests.Response, url: str) -> str:
    """The start of the body. Servers repeat the URL there, and the URL is a secret."""
    text = ""
    # The status decides whether the message arrived, even if the body is cut off.
    with suppress(requests.RequestException):
        text = next(response.iter_content(READ_BYTES), b"").decode(errors="replace")
    parts = urlsplit(url)
    words = re.split(r"[/&=]", f"{parts.password or ''}/{parts.path}/{parts.query}")
    for word in sorted({*words, *map(unquote, words)}, key=len, reverse=True):
        if len(word) >= TOKEN_LENGTH:
            text = text.replace(word, SECRET_MASK)
    return format_one_line(text, MAX_REPLY_LENGTH)


def _root_cause(error: BaseException) -> str:
    """What the socket or TLS reported. The messages of requests itself contain the URL."""
    while cause := error.__cause__ or error.__context__:
        error = cause
    return (isinstance(error, OSError) and error.strerror) or type(error).__name__
