"""The base class and shared value types of the answer file's tables.

Sizes in GiB are floats, as in the Proxmox format. Every number has a range.
"""

from __future__ import annotations

import re
from typing import Annotated, Any
from urllib.parse import urlsplit

from pydantic import (
    AfterValidator,
    BaseModel,
    ConfigDict,
    Field,
    GetCoreSchemaHandler,
    GetJsonSchemaHandler,
    PlainSerializer,
)
from pydantic.json_schema import JsonSchemaValue
from pydantic_core import CoreSchema, PydanticCustomError, core_schema

from agent.core.field_types import invalid_value_error
from agent.core.urls import mask_credentials

# Marks a key that is parsed only to tell the user what replaces it. The reference omits such keys.
RETIRED: dict[str, Any] = {"deprecated": True}
# Linux addresses block devices with 63 bits of bytes: 2^63 bytes are 2^33 GiB.
MAX_GIB = 2.0**33


def to_kebab_case(name: str) -> str:
    """Convert an attribute name to its key: disk_list -> disk-list, global_ -> global."""
    return name.rstrip("_").replace("_", "-")


class AnswerTable(BaseModel):
    """A table of the answer file: immutable, unknown keys are errors, keys are in kebab-case.

    The Python names are accepted as keys too: they are the older snake_case spellings, about
    which the loader warns.
    """

    model_config = ConfigDict(
        frozen=True,
        extra="forbid",
        alias_generator=to_kebab_case,
        populate_by_name=True,
        allow_inf_nan=False,
        hide_input_in_errors=True,
        defer_build=True,
    )


def conflict_error(message: str) -> PydanticCustomError:
    """Return the error for values that are valid individually but conflict with each other."""
    return PydanticCustomError("conflict", "{message}", {"message": message})


class OneOrMany:
    """Marks a tuple field whose only item may be given without the list around it."""

    def __get_pydantic_core_schema__(
        self, source: Any, handler: GetCoreSchemaHandler
    ) -> CoreSchema:
        return core_schema.no_info_before_validator_function(_listed, handler(source))

    def __get_pydantic_json_schema__(
        self, schema: CoreSchema, handler: GetJsonSchemaHandler
    ) -> JsonSchemaValue:
        many = handler(schema)
        return {"anyOf": [many["items"], many]}


def _listed(value: Any) -> Any:
    # After a Python validator, strict validation accepts only a tuple, so lists are converted too.
    return tuple(value) if isinstance(value, (list, tuple)) else (value,)


def _fingerprint(value: str) -> str:
    digits = value.replace(":", "").lower()
    if not re.fullmatch(r"[0-9a-f]{64}", digits):
        raise invalid_value_error('a SHA-256 fingerprint: 64 hexadecimal digits, or "AA:BB:…"')
    return digits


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


def _line(value: str) -> str:
    if not value.isprintable():
        raise invalid_value_error("one line of printable text")
    return value


SingleLine = Annotated[str, Field(min_length=1), AfterValidator(_line)]
SingleLines = Annotated[tuple[SingleLine, ...], Field(min_length=1), OneOrMany()]
Gibibytes = Annotated[float, Field(gt=0, le=MAX_GIB)]
GibibytesOrZero = Annotated[float, Field(ge=0, le=MAX_GIB)]
Fingerprint = Annotated[str, AfterValidator(_fingerprint)]
# Like a SecretStr, the credentials in a URL are masked whenever an answer is dumped as JSON.
MASK_CREDENTIALS = PlainSerializer(mask_credentials, when_used="json")
HttpUrl = Annotated[str, AfterValidator(_url), MASK_CREDENTIALS]
