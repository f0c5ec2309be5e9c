"""The base class and shared value types of the answer file's tables.

Sizes in GiB are floats, as in the Proxmox format. Every number has a range.
"""

from __future__ import annotations

import re
from typing import Annotated, Any
from urllib.parse import urlsplit

from pydantic import AfterValidator, Field, PlainSerializer

from agent.core.field_types import invalid_value_error
from agent.core.table import OneOrMany, SingleLine, Table
from agent.core.urls import mask_secrets

# Marks a key that is parsed only to tell the user what replaces it. The reference omits such keys.
RETIRED: dict[str, Any] = {"deprecated": True}
# Linux addresses block devices with 63 bits of bytes: 2^63 bytes are 2^33 GiB.
MAX_GIB = 2.0**33


class AnswerTable(Table):
    """A table of the answer file."""


def _url(value: str) -> str:
    if not re.fullmatch(r"https?://[^\s/?#]+[^\s]*", value) or not _has_host(value):
        raise invalid_value_error("a URL that starts with http:// or https://")
    return value


def _has_host(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False


SingleLines = Annotated[tuple[SingleLine, ...], Field(min_length=1), OneOrMany()]
Gibibytes = Annotated[float, Field(gt=0, le=MAX_GIB)]
GibibytesOrZero = Annotated[float, Field(ge=0, le=MAX_GIB)]
# Like a SecretStr, the secrets in a URL are masked whenever an answer is dumped as JSON.
MASK_CREDENTIALS = PlainSerializer(mask_secrets, when_used="json")
HttpUrl = Annotated[str, AfterValidator(_url), MASK_CREDENTIALS]
