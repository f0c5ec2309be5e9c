"""Reads the TOML files that users write or edit, and formats values for templates."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.key_positions import offset_to_line_and_column
from agent.core.text_encoding import decode_file
from agent.core.toml_errors import explain_syntax

MAX_CHARACTERS = 1 << 20
# An export of all settings can be larger than a file that a user writes.
MAX_EXPORT_CHARACTERS = 16 << 20
# Real files have 6 levels.
MAX_NESTING_DEPTH = 32
TOO_DEEP_MESSAGE = f"tables and lists are nested more than {MAX_NESTING_DEPTH} levels deep"
# tomllib needs minutes and gigabytes for a key with thousands of parts, so such keys are rejected
# first. Only a key can match this pattern in practice.
MAX_KEY_PARTS = 100
LONG_KEY_PATTERN = re.compile(
    r"(?<![\w\\-])(?:(?:[A-Za-z0-9_-]++|\"(?:[^\"\\\n]|\\.)*+\"|'[^'\n]*+')[ \t]*+\.[ \t]*+)"
    f"{{{MAX_KEY_PARTS}}}"
)
ERROR_POSITION = re.compile(r" \(at (?:line (\d+), column (\d+)|end of document)\)$")
# Output is ASCII, unlike tomlkit's, so that it reads the same in every locale.
ESCAPED = re.compile(r'["\\]|[^ -~]')
SHORT_ESCAPES = {'"': '\\"', "\\": "\\\\", "\n": "\\n", "\t": "\\t"}


class TomlError(ValueError):
    """A text is not valid TOML, or exceeds a limit. `place` is the line and the column."""

    def __init__(self, reason: str, place: tuple[int, int] = (1, 1)) -> None:
        super().__init__(f"{reason} (at line {place[0]}, column {place[1]})")
        self.reason, self.place = reason, place


def parse_toml(text: str, limit: int = MAX_CHARACTERS) -> dict[str, Any]:
    """Parse a document within limits on its size and its nesting. Raises TomlError."""
    if len(text) > limit:
        raise TomlError(f"the file is larger than {limit >> 10} KiB")
    if found := LONG_KEY_PATTERN.search(text):
        raise TomlError(TOO_DEEP_MESSAGE, offset_to_line_and_column(text, found.start()))
    try:
        data = tomllib.loads(text)
    except RecursionError:
        raise TomlError(TOO_DEEP_MESSAGE) from None
    except ValueError as error:
        place = offset_to_line_and_column(text, len(text))
        if (found := ERROR_POSITION.search(str(error))) and found[1]:
            place = int(found[1]), int(found[2])
        reason = ERROR_POSITION.sub("", str(error)) + explain_syntax(text, place[0])
        raise TomlError(f"not valid TOML: {reason}", place) from None
    if is_too_deep(data):
        raise TomlError(TOO_DEEP_MESSAGE)
    return data


def read_exported_toml(path: Path) -> dict[str, Any]:
    """Read settings from a backup, which a user may have edited. Raises OSError, SlipwayError."""
    try:
        return parse_toml(decode_file(path.read_bytes(), path), MAX_EXPORT_CHARACTERS)
    except TomlError as error:
        raise SlipwayError(str(error), where=str(path), code=ErrorCode.INVALID) from None


def is_too_deep(data: object) -> bool:
    """Return whether tables and lists are nested more than MAX_NESTING_DEPTH levels deep."""
    level = [data]
    for _ in range(MAX_NESTING_DEPTH + 1):
        level = [child for value in level for child in _list_children(value)]
    return bool(level)


def _list_children(value: object) -> Iterable[object]:
    if isinstance(value, dict):
        return value.values()
    return value if isinstance(value, list) else ()


def format_toml(value: object) -> str:
    """Format a string, a boolean, an integer or a list of them as TOML.

    JSON is no substitute: it writes characters beyond U+FFFF as surrogate pairs, which TOML
    forbids. Raises SlipwayError for a value that TOML cannot hold.
    """
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int):
        return str(value)
    if isinstance(value, str):
        return f'"{ESCAPED.sub(_escape, value)}"'
    if isinstance(value, (list, tuple)):
        return f"[{', '.join(map(format_toml, value))}]"
    raise SlipwayError(f"a value of type {type(value).__name__} cannot be written as TOML")


def _escape(found: re.Match[str]) -> str:
    code = ord(found[0])
    if 0xD800 <= code <= 0xDFFF:
        raise SlipwayError("a value is not valid UTF-8, so it cannot be written as TOML")
    return SHORT_ESCAPES.get(found[0]) or (f"\\u{code:04x}" if code < 0x10000 else f"\\U{code:08x}")
