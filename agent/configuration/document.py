"""Formats plain data as TOML, and the difference between two values. Secrets are masked."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterator, Mapping
from typing import Any

from pydantic import SecretStr

from agent.configuration.values import map_secrets
from agent.core.toml import format_toml

PLACEHOLDER = "(secret)"
NEW_SECRET = "(new secret)"


def mask_secrets(data: Any) -> Any:
    """Return plain data with the placeholder for each secret that is not empty."""
    return map_secrets(data, lambda secret: PLACEHOLDER if secret else "")


def format_document(tables: Mapping[str, Any]) -> str:
    """Format sections by name as TOML. Raises SlipwayError for text that is not valid Unicode."""
    return "".join(f"{line}\n" for line in _format_table((), mask_secrets(dict(tables)))).lstrip()


def format_difference(name: str, old: Any, new: Any) -> list[str]:
    """Return the changed lines of a section with their tables' headers, marked with - and +."""
    blocks = _split_tables(name, old), _split_tables(name, _mark_new_secrets(new, old))
    lines: list[str] = []
    for tag, a, b, c, d in difflib.SequenceMatcher(None, *blocks, autojunk=False).get_opcodes():
        if tag == "equal":
            continue
        removed, added = blocks[0][a:b], blocks[1][c:d]
        while removed and added and removed[0][0] == added[0][0]:
            one, other = removed.pop(0), added.pop(0)
            lines += [f"  {one[0]}", *(f"- {x}" for x in one if x not in other)]
            lines += [f"+ {x}" for x in other if x not in one]
        lines += [f"- {x}" for block in removed for x in block]
        lines += [f"+ {x}" for block in added for x in block]
    return lines


def _split_tables(name: str, data: Any) -> list[tuple[str, ...]]:
    text = format_document({} if data == {} else {name: data})
    return [tuple(each.splitlines()) for each in text.split("\n\n") if each]


def _mark_new_secrets(new: Any, old: Any) -> Any:
    if isinstance(new, dict):
        known = old if isinstance(old, dict) else {}
        return {key: _mark_new_secrets(each, known.get(key)) for key, each in new.items()}
    if isinstance(new, list):
        items = old if isinstance(old, list) else []
        return [each if each in items else _mark_new_secrets(each, None) for each in new]
    return NEW_SECRET if isinstance(new, SecretStr) and new and new != old else new


def _format_table(path: tuple[str, ...], table: dict[str, Any], header: str = "") -> Iterator[str]:
    given = {key: each for key, each in table.items() if each is not None}
    nested = {key: x for key, x in given.items() if isinstance(x, dict) or _is_table_array(x)}
    if header or (path and (len(nested) < len(given) or not given)):
        yield from ("", header or f"[{_format_path(path)}]")
    for key, each in given.items():
        if key not in nested:
            yield f"{_format_path((key,))} = {_format_value(each)}"
    for key, each in nested.items():
        if isinstance(each, dict):
            yield from _format_table((*path, key), each)
        else:
            for item in each:
                yield from _format_table((*path, key), item, f"[[{_format_path((*path, key))}]]")


def _is_table_array(value: object) -> bool:
    return isinstance(value, list) and bool(value) and all(isinstance(x, dict) for x in value)


def _format_path(path: tuple[str, ...]) -> str:
    return ".".join(x if re.fullmatch(r"[A-Za-z0-9_-]+", x) else format_toml(x) for x in path)


def _format_value(value: object) -> str:
    if isinstance(value, list):
        return f"[{', '.join(map(_format_value, value))}]"
    if isinstance(value, dict):
        pairs = (f"{_format_path((key,))} = {_format_value(x)}" for key, x in value.items())
        return f"{{{', '.join(pairs)}}}"
    return repr(value) if isinstance(value, float) else format_toml(value)
