"""Convert unambiguous values to the canonical form that the models accept.

Users write "AT" and "Europe/vienna", spreadsheets quote numbers, and some keyboards produce
full-width letters.
"""

from __future__ import annotations

import json
import re
import unicodedata
from typing import Any

from agent.core.key_positions import KeyPath
from installer.answers.schema_index import SchemaIndex, collect_choices

NUMBER_PATTERN = re.compile(r"-?[0-9]{1,15}(\.[0-9]{1,15})?")
# JSON Schema types that never accept a string.
NON_STRING_TYPES = frozenset({"integer", "number", "boolean"})


def normalize_values(value: Any, allowed: SchemaIndex, path: KeyPath = ()) -> Any:
    """Return the value in canonical form, recursing into tables and lists."""
    if isinstance(value, dict):
        return {key: normalize_values(item, allowed, (*path, key)) for key, item in value.items()}
    if isinstance(value, list):
        return [
            normalize_values(item, allowed, (*path, number)) for number, item in enumerate(value)
        ]
    if not isinstance(value, str) or allowed.is_secret(path):
        return value
    nodes = allowed.at(path)
    if nodes and {str(node.get("type")) for node in nodes} <= NON_STRING_TYPES:
        return _typed(value)
    choices = [choice for choice in collect_choices(nodes) if isinstance(choice, str)]
    if value in choices:
        return value
    meant = [choice for choice in choices if _folded(choice) == _folded(value)]
    return meant[0] if len(meant) == 1 else value


def _typed(text: str) -> object:
    plain = _folded(text)
    return (
        json.loads(plain) if NUMBER_PATTERN.fullmatch(plain) or plain in ("true", "false") else text
    )


def _folded(text: str) -> str:
    return unicodedata.normalize("NFKC", text).strip().casefold().replace("_", "-")
