"""Validators for alert settings, shared by the answer file and the node.

Each validator returns its value or raises PydanticCustomError.
"""

from __future__ import annotations

import re
from contextlib import suppress
from ipaddress import IPv6Address
from typing import Annotated, Literal
from urllib.parse import urlsplit

from pydantic import AfterValidator

from agent.core.field_types import invalid_value_error

SMTP_PORT = 25
WebhookFormat = Literal[
    "auto", "generic", "slack", "mattermost", "rocketchat", "teams", "gotify", "ntfy"
]


def check_recipient(value: str) -> str:
    """Accept an address or a local user, but nothing that a mailer reads as an option, a file or a
    program.
    """
    if not (value.isprintable() and re.fullmatch(r"[^\s,|/-][^\s,|]*", value)):
        raise invalid_value_error(
            'an e-mail address without "," or "|" that does not start with "-" or "/"'
        )
    return value


def check_sender(value: str) -> str:
    """Accept an address that is valid in the SMTP envelope and in dma.conf, where "#" starts a
    comment.
    """
    if not re.fullmatch(r"\w[\w.+='-]{0,63}@[A-Za-z0-9][A-Za-z0-9.-]{0,252}", value, re.ASCII):
        raise invalid_value_error('an e-mail address, like "alerts@example.com"')
    return value


def split_smarthost(value: str) -> tuple[str, int]:
    """The host and the port of HOST, HOST:PORT, [IPV6] or [IPV6]:PORT.

    Without brackets, a number that follows a complete IPv6 address is the port.
    """
    head, _, tail = value.rpartition(":")
    has_port = re.fullmatch(r"[0-9]{1,5}", tail) and 0 < int(tail) < 65536
    for host, port in [*([(head, int(tail))] if has_port else []), (value, SMTP_PORT)]:
        if re.fullmatch(r"[\w.-]{1,253}", host):
            return host, port
        address = host[1:-1] if host.startswith("[") and host.endswith("]") else host
        with suppress(ValueError):
            if IPv6Address(address).scope_id is None:
                return address, port
    raise invalid_value_error(
        'a server, like "mail.example.com", "mail.example.com:587" or "[2001:db8::1]:587"'
    )


def check_smarthost(value: str) -> str:
    """Accept a mail server, with or without a port."""
    split_smarthost(value)
    return value


def check_user(value: str) -> str:
    """Accept a user name that can be written to dma's auth.conf."""
    if not re.fullmatch(r"[^|\s]+", value):
        raise invalid_value_error('a user name without spaces or "|"')
    return value


def check_password(value: str) -> str:
    """Accept a password that can be written to dma's auth.conf."""
    if re.search(r"[\r\n\0]", value):
        raise invalid_value_error("one line of text")
    return value


def check_url(value: str) -> str:
    """Accept the HTTP or HTTPS URL of a webhook or a heartbeat."""
    with suppress(ValueError):
        parts = urlsplit(value)
        if re.fullmatch(r"https?://[!-~]+", value) and parts.hostname and parts.port != 0:
            return value
    raise invalid_value_error("a URL that starts with http:// or https:// and names a server")


Recipient = Annotated[str, AfterValidator(check_recipient)]
