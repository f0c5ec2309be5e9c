"""Builds the request that each kind of webhook receiver requires. Pure."""

from __future__ import annotations

import html
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from urllib.parse import parse_qs, urlsplit

from agent.monitoring.alerts.formatting import shorten_notification
from agent.monitoring.alerts.model import Notification
from agent.monitoring.alerts.validators import WebhookFormat
from agent.monitoring.overview.model import AlertLevel

# Gotify's scale is from 0 to 10, ntfy's from 1 to 5.
GOTIFY_PRIORITY: Mapping[AlertLevel, int] = {"info": 2, "warning": 5, "danger": 8}
NTFY_PRIORITY: Mapping[AlertLevel, int] = {"info": 2, "warning": 3, "danger": 5}
# Title and text together. ntfy accepts 4096 bytes, the chat services at least 4000 characters.
MAX_CHAT_BYTES = 3900
# By "HOST/PATH". Mattermost's IDs have 26 characters; Rocket.Chat has an ID and a token.
URL_PATTERNS: Mapping[WebhookFormat, str] = {
    "slack": r"hooks\.slack(-gov)?\.com/.*",
    "teams": r"[^/]+\.(logic\.azure\.(com|us)|api\.powerplatform\.com|webhook\.office\.com)/.*",
    "mattermost": r".*/hooks/[a-z0-9]{26}/?",
    "rocketchat": r".*/hooks/[A-Za-z0-9]{17,24}/[A-Za-z0-9]{48}/?",
    "ntfy": r"ntfy\.[^/]+/[\w-]+",
}
# With one of these parameters, ntfy renders the message from the fields of a JSON body.
NTFY_TEMPLATE_PARAMETERS = frozenset(("tpl", "template", "x-template"))


@dataclass(frozen=True)
class WebhookPayload:
    """The body of a POST request, and the parameters that are added to its URL."""

    body: bytes
    content_type: str = "application/json"
    parameters: Mapping[str, str] = field(default_factory=dict)


def detect_format(url: str) -> WebhookFormat:
    """The kind of receiver that has URLs of this form; "generic" for all others."""
    if _has_template(url):
        return "ntfy"
    parts = urlsplit(url)
    address = f"{parts.hostname}{parts.path}"
    return next(
        (kind for kind, form in URL_PATTERNS.items() if re.fullmatch(form, address)), "generic"
    )


def build_payload(letter: Notification, url: str, kind: WebhookFormat = "auto") -> WebhookPayload:
    """The request for this receiver. Chat services show the text without markup or mentions."""
    kind = detect_format(url) if kind == "auto" else kind
    if kind not in ("generic", "gotify"):
        letter = shorten_notification(letter, MAX_CHAT_BYTES)
    whole = f"{letter.title}\n\n{letter.text}"
    match kind:
        case "slack":
            return _as_json({"text": html.escape(whole, quote=False), "mrkdwn": False})
        case "mattermost" | "rocketchat":
            quoted = whole.replace("```", "'''").rstrip()
            return _as_json({"text": f"```\n{quoted}\n```"})
        case "teams":
            return _as_json(_adaptive_card(letter))
        case "ntfy" if not _has_template(url):
            parameters = {"title": letter.title, "priority": str(NTFY_PRIORITY[letter.level])}
            return WebhookPayload(letter.text.encode(), "text/plain; charset=utf-8", parameters)
    return _as_json(
        {
            "text": whole,
            "title": letter.title,
            "message": letter.text,
            "level": letter.level,
            "priority": GOTIFY_PRIORITY[letter.level],
            "time": letter.time,
        }
    )


def _has_template(url: str) -> bool:
    return not NTFY_TEMPLATE_PARAMETERS.isdisjoint(parse_qs(urlsplit(url).query))


def _as_json(document: object) -> WebhookPayload:
    return WebhookPayload(json.dumps(document).encode())


def _adaptive_card(letter: Notification) -> object:
    def block(text: str, **style: str) -> object:
        # Unlike a TextBlock, a TextRun is not parsed as Markdown.
        return {"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": text, **style}]}

    lines = filter(None, letter.text.splitlines())
    card = {
        "type": "AdaptiveCard",
        "version": "1.2",
        "body": [block(letter.title, weight="Bolder"), *map(block, lines)],
    }
    attachment = {"contentType": "application/vnd.microsoft.card.adaptive", "content": card}
    return {"type": "message", "attachments": [attachment]}
