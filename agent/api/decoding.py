"""Decodes the query and the body of a request into the values of its parameters."""

from __future__ import annotations

import json
from collections.abc import Mapping
from http import HTTPStatus
from typing import Any
from urllib.parse import parse_qsl

from agent.api.errors import ApiError, invalid

FORM, JSON = "application/x-www-form-urlencoded", "application/json"
MAX_VALUES = 1000
MAX_NAME_CHARACTERS = 100
MAX_NESTING = 8


def decode_form(data: bytes) -> dict[str, Any]:
    """Decode a query or a form. A repeated name has a list of its values. Raises ApiError."""
    try:
        pairs = parse_qsl(
            data.decode(), keep_blank_values=True, errors="strict", max_num_fields=MAX_VALUES
        )
    except ValueError:
        raise _malformed(f"the parameters are not UTF-8, or more than {MAX_VALUES}") from None
    lists: dict[str, list[str]] = {}
    for name, value in pairs:
        lists.setdefault(name, []).append(value)
    return _check({name: x[0] if len(set(x)) == 1 else x for name, x in lists.items()})


def decode_body(content_type: str, data: bytes) -> dict[str, Any]:
    """Decode a form or a JSON object. Raises ApiError."""
    media_type = content_type.partition(";")[0].strip().lower()
    if not data or media_type in ("", FORM):
        return decode_form(data)
    if media_type != JSON:
        raise ApiError(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, f"the body must be {FORM} or {JSON}")
    try:
        values = json.loads(data.decode(), parse_int=str, parse_float=str, parse_constant=_refuse)
    except (ValueError, RecursionError):
        raise _malformed("the body is not valid JSON") from None
    # Go's clients send null if a request has no parameters.
    if not isinstance(values, dict | None):
        raise _malformed("the body must be a JSON object")
    return _check(values or {})


def merge_values(*sources: Mapping[str, Any]) -> dict[str, Any]:
    """Combine the values of the path, query and body. Raises ApiError if they disagree."""
    merged: dict[str, Any] = {}
    for name, value in (pair for source in sources for pair in source.items()):
        if merged.setdefault(name, value) != value:
            raise invalid(name, "it is given twice, with different values")
    return merged


def _check(values: dict[str, Any]) -> dict[str, Any]:
    """Apply the limits, and return the values with text for every scalar, and without nulls."""
    remaining = MAX_VALUES

    def convert(value: Any, depth: int) -> Any:
        nonlocal remaining
        remaining -= depth > 0
        if depth > MAX_NESTING or remaining < 0:
            raise _malformed(f"the limits are {MAX_VALUES} values and {MAX_NESTING} levels")
        if isinstance(value, dict):
            items = ((_check_name(name), x) for name, x in value.items() if x is not None)
            return {name: convert(each, depth + 1) for name, each in items}
        if isinstance(value, list):
            return [convert(each, depth + 1) for each in value if each is not None]
        return str(int(value)) if isinstance(value, bool) else _check_text(value)

    converted: dict[str, Any] = convert(values, 0)
    return converted


def _check_name(name: str) -> str:
    if len(name) > MAX_NAME_CHARACTERS or not name.isprintable():
        raise _malformed("a parameter's name is too long, or has control characters")
    return name


def _check_text(text: str) -> str:
    if b"\0" in text.encode(errors="replace") or text.encode(errors="replace").decode() != text:
        raise _malformed("a parameter contains a null character or invalid Unicode")
    return text


def _refuse(constant: str) -> None:
    raise ValueError(constant)


def _malformed(message: str) -> ApiError:
    return ApiError(HTTPStatus.BAD_REQUEST, message)
