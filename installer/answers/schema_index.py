"""Look up and describe the values that a JSON Schema allows for each key.

Error messages use the schema, so that they agree with editors and the reference page.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from agent.core.key_positions import KeyPath

# Longer lists of allowed values are described instead.
MAX_LISTED_CHOICES = 40
SchemaNode = Mapping[str, Any]


class SchemaIndex:
    """An index of a JSON Schema by key path."""

    def __init__(self, schema: SchemaNode) -> None:
        self._schema = schema

    def at(self, path: KeyPath) -> tuple[SchemaNode, ...]:
        """Return the alternative schemas for `path`. Keys may be spelled in snake_case."""
        nodes = tuple(self._alternatives(self._schema))
        for step in path:
            nodes = tuple(
                alternative
                for node in nodes
                for child in _children(node, step)
                for alternative in self._alternatives(child)
            )
        return nodes

    def keys(self, path: KeyPath) -> frozenset[str]:
        """Return the keys that a table at `path` may have."""
        return frozenset(key for node in self.at(path) for key in node.get("properties", ()))

    def is_secret(self, path: KeyPath) -> bool:
        """Return whether the value at `path`, or any of its items, is a secret."""
        return any(self._holds_secret(node) for node in self.at(path))

    def meaning(self, path: KeyPath) -> str:
        """Return the description of the key at `path`, or an empty string."""
        return next((str(x["description"]) for x in self.at(path) if "description" in x), "")

    def _alternatives(self, node: SchemaNode) -> Iterator[SchemaNode]:
        described = {"description": node["description"]} if "description" in node else {}
        if "$ref" in node:
            name = node["$ref"].removeprefix("#/$defs/")
            yield from self._alternatives({**self._schema["$defs"][name], **described})
        elif "anyOf" in node or "oneOf" in node:
            for child in node.get("anyOf", node.get("oneOf", ())):
                yield from self._alternatives({**child, **described})
        elif node.get("type") != "null":
            yield node

    def _holds_secret(self, node: SchemaNode) -> bool:
        if node.get("writeOnly"):
            return True
        return any(self._holds_secret(x) for x in self._alternatives(node.get("items", {})) if x)


def _children(node: SchemaNode, step: str | int) -> Iterator[SchemaNode]:
    if isinstance(step, int):
        if isinstance(node.get("items"), Mapping):
            yield node["items"]
        return
    properties = node.get("properties", {})
    for key in dict.fromkeys((step, step.replace("_", "-"))):
        if key in properties:
            yield properties[key]
            return
    if isinstance(node.get("additionalProperties"), Mapping):
        yield node["additionalProperties"]
    yield from node.get("patternProperties", {}).values()


def describe_allowed_values(nodes: Sequence[SchemaNode]) -> str:
    """Describe the allowed values as a noun phrase. It is empty if the schemas set no type."""
    choices = collect_choices(nodes)
    if len(choices) > MAX_LISTED_CHOICES:
        return "one of the names that the schema lists"
    phrases = [_one_of(choices)] if choices else []
    phrases += [_describe_one(x) for x in nodes if "enum" not in x and "const" not in x]
    return " or ".join(dict.fromkeys(phrase for phrase in phrases if phrase))


def collect_choices(nodes: Sequence[SchemaNode]) -> list[object]:
    """Return all `enum` and `const` values of the schemas."""
    return [
        choice
        for node in nodes
        for choice in node.get("enum", [node["const"]] if "const" in node else ())
    ]


def _one_of(choices: Sequence[object]) -> str:
    names = list(dict.fromkeys(json.dumps(choice) for choice in choices))
    return f"one of {', '.join(names)}" if len(names) > 1 else names[0]


def _describe_one(node: SchemaNode) -> str:
    kind = node.get("type")
    if kind == "string":
        return _describe_string(node)
    if kind in ("integer", "number"):
        return ("a whole number" if kind == "integer" else "a number") + _range(node)
    if kind == "array":
        return "a list" + _length(node)
    if kind == "object":
        return "a table with at least one key" if node.get("minProperties") else "a table"
    return "true or false" if kind == "boolean" else ""


def _describe_string(node: SchemaNode) -> str:
    length = f" of at most {node['maxLength']} characters" if "maxLength" in node else ""
    pattern = f" that matches `{node['pattern']}`" if "pattern" in node else ""
    return f"a string{length}{pattern}"


def _length(node: SchemaNode) -> str:
    if "maxItems" in node:
        return f" of at most {node['maxItems']}"
    return f" of {node['minItems']} or more" if node.get("minItems") else ""


def _range(node: SchemaNode) -> str:
    bounds = (
        ("minimum", "from"),
        ("exclusiveMinimum", "above"),
        ("maximum", "to"),
        ("exclusiveMaximum", "below"),
    )
    return "".join(f" {word} {node[key]:.15g}" for key, word in bounds if key in node)
