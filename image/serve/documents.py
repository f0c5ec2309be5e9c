"""JSON from clients, in a form that can be stored and shown."""

from __future__ import annotations

import json

# Real documents have five levels.
MAXIMUM_DEPTH = 32


def parse_json(content: str | bytes) -> object:
    """The document, with "?" for each lone surrogate, which neither SQLite nor a page can encode.

    Raises ValueError for what is not JSON or is nested too deeply.
    """
    try:
        return _clean(json.loads(content), MAXIMUM_DEPTH)
    except RecursionError:
        raise ValueError("the document is nested too deeply") from None


def _clean(value: object, depth: int) -> object:
    if depth < 0:
        raise RecursionError
    if isinstance(value, str):
        return value.encode(errors="replace").decode()
    if isinstance(value, list):
        return [_clean(item, depth - 1) for item in value]
    if isinstance(value, dict):
        return {_clean(key, depth): _clean(item, depth - 1) for key, item in value.items()}
    return value
