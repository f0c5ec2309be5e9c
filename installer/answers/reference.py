"""The tables of docs/answer-reference.md, rendered from the schema."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence

from agent.core.key_positions import KeyPath
from installer.answers.schema import answer_json_schema
from installer.answers.schema_index import SchemaIndex, SchemaNode, describe_allowed_values
from installer.answers.sections import SECTION_MARK

TABLE_HEADER = "| key | value | default | meaning |\n|---|---|---|---|"


def render_reference_tables(schema: SchemaNode | None = None) -> str:
    """Render a Markdown section for each table, with a row for each key.

    Args:
        schema: The JSON Schema to document. The default is that of the answer file.
    """
    allowed = SchemaIndex(schema or answer_json_schema())
    return "\n\n".join(_sections(allowed, (), set()))


def _sections(allowed: SchemaIndex, path: KeyPath, done: set[str]) -> Iterator[str]:
    tables = [node for node in allowed.at(path) if "properties" in node]
    titles = {str(table["title"]) for table in tables}
    if titles <= done:
        return
    done |= titles
    properties = (each for table in tables for each in table["properties"].items())
    keys = list(dict.fromkeys(key for key, node in properties if not node.get("deprecated")))
    rows = [_row(allowed, path, key, tables) for key in keys]
    yield "\n".join([f"### {_heading(path)}", "", TABLE_HEADER, *rows])
    for key in keys:
        child = (*path, key)
        if any(table["properties"].get(key, {}).get(SECTION_MARK) for table in tables):
            continue
        if any(node.get("type") == "array" for node in allowed.at(child)):
            child = (*child, 0)
        yield from _sections(allowed, child, done)


def _heading(path: KeyPath) -> str:
    if not path:
        return "Top level"
    name = ".".join(str(step) for step in path if isinstance(step, str))
    return f"`[[{name}]]`" if path[-1] == 0 else f"`[{name}]`"


def _row(allowed: SchemaIndex, path: KeyPath, key: str, tables: Sequence[SchemaNode]) -> str:
    owners = [table for table in tables if key in table["properties"]]
    everywhere = len(owners) == len(tables)
    cells = (
        f"`{key}`",
        describe_allowed_values(allowed.at((*path, key))),
        _by_owner([(owner, _default(owner, key)) for owner in owners], True),
        _by_owner([(owner, _meaning(owner, key)) for owner in owners], everywhere),
    )
    escaped = (cell.replace("|", r"\|") for cell in cells)
    return f"| {' | '.join(escaped)} |"


def _by_owner(texts: Sequence[tuple[SchemaNode, str]], everywhere: bool) -> str:
    """Return the common text, or each text with the union members that it applies to."""
    different = list(dict.fromkeys(text for _, text in texts if text))
    if everywhere and len(different) == 1 and all(text for _, text in texts):
        return different[0]
    parts = []
    for text in different:
        labels = ", ".join(
            f"`{_label(owner)}`" for owner, owner_text in texts if owner_text == text
        )
        parts.append(f"{text} (with {labels})")
    return "; ".join(parts)


def _label(table: SchemaNode) -> str:
    """Return the value of the constant key that selects this member of a union."""
    return next(str(x["const"]) for x in table["properties"].values() if "const" in x)


def _meaning(table: SchemaNode, key: str) -> str:
    return str(table["properties"][key].get("description", ""))


def _default(table: SchemaNode, key: str) -> str:
    if key in table.get("required", ()):
        return "required"
    default = table["properties"][key].get("default")
    return (
        "" if default in (None, [], "") or isinstance(default, dict) else f"`{json.dumps(default)}`"
    )
