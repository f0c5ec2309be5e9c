"""Declares the requests and results of all operations for TypeScript, from the Python models."""

from __future__ import annotations

import json
from typing import get_type_hints

from pydantic import TypeAdapter

from agent.core.operation import load_operations
from agent.monitoring.activity import NodeActivity

# The models that the page uses by their names.
NAMED = ("Checksum", "Destination", "GuestBackupStatus", "NodeActivity", "PendingChange")
SIMPLE = {"integer": "number", **{x: x for x in ("number", "string", "boolean", "null")}}


def name_type(reference):
    return "Model_" + "".join(x if x.isalnum() else "_" for x in reference.rpartition("/")[2])


def declare_object(schema, is_result):
    """A result has all its fields, also those with defaults."""
    required = schema.get("required", ())
    members = [
        f"{json.dumps(name)}{'' if is_result or name in required else '?'}: "
        + declare(field, is_result)
        for name, field in schema.get("properties", {}).items()
    ]
    if "properties" in schema:
        return f"{{ {'; '.join(members)} }}"
    values = [*schema.get("patternProperties", {}).values(), schema.get("additionalProperties")]
    return f"{{ [key: string]: {declare(values[0], is_result)} }}"


def declare(schema, is_result):
    if not isinstance(schema, dict):
        return "any"
    if "$ref" in schema:
        return f"{'Out' if is_result else 'In'}.{name_type(schema['$ref'])}"
    if values := schema.get("enum") or ("const" in schema and [schema["const"]]):
        return f"({' | '.join(map(json.dumps, values))})"
    if choices := schema.get("anyOf") or schema.get("oneOf"):
        return f"({' | '.join(declare(each, is_result) for each in choices)})"
    if "prefixItems" in schema:
        return f"[{', '.join(declare(each, is_result) for each in schema['prefixItems'])}]"
    if schema.get("type") == "array":
        return f"{declare(schema.get('items'), is_result)}[]"
    if schema.get("type") == "object":
        return declare_object(schema, is_result)
    return SIMPLE.get(schema.get("type"), "any")


def declare_side(types, is_result):
    """Return the declaration of each type by its key, and the lines that declare their models."""
    mode, space = ("serialization", "Out") if is_result else ("validation", "In")
    schemas, shared = TypeAdapter.json_schemas(
        [(x, mode, TypeAdapter(y)) for x, y in types.items()]
    )
    models = shared["$defs"]
    lines = [f"type {name_type(x)} = {declare(y, is_result)};" for x, y in models.items()]
    named = {x: f"{space}.{name_type(y)}" for x in NAMED for y in models if y.split("__")[-1] == x}
    declared = {key: declare(schema, is_result) for (key, _), schema in schemas.items()}
    return declared | named, [f"declare namespace {space} {{", *lines, "}"]


def declare_operations():
    operations = load_operations()
    requests, inputs = declare_side({x: y.request_type for x, y in operations.items()}, False)
    returned = {x: get_type_hints(y.function)["return"] for x, y in operations.items()}
    results, outputs = declare_side({**returned, "": NodeActivity}, True)
    calls = [f'"{x}": {{ request: {requests[x]}, result: {results[x]} }};' for x in operations]
    names = [f"type {name} = {(requests | results)[name]};" for name in NAMED]
    return "\n".join([*inputs, *outputs, *names, "interface Operations {", *calls, "}\n"])


if __name__ == "__main__":
    print(declare_operations())
