"""TOML values for templates. Nodes have only tomllib, which cannot write."""

from __future__ import annotations

import re

from agent.core.errors import SlipwayError

# Output is ASCII, so that it reads the same in every locale.
ESCAPED = re.compile(r'["\\]|[^ -~]')
SHORT_ESCAPES = {'"': '\\"', "\\": "\\\\", "\n": "\\n", "\t": "\\t"}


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
