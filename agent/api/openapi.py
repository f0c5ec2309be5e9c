"""The OpenAPI 3.1 document, which is generated from the routes' docstrings and parameters."""

from __future__ import annotations

import inspect
import re
from collections.abc import Iterable
from typing import Any

from agent import __version__
from agent.api.decoding import FORM, JSON
from agent.api.parameters import list_numbered_keys
from agent.api.routing import PREFIX, Route

ERROR_SCHEMA = {
    "type": "object",
    "properties": {
        "data": {"type": "null"},
        "message": {"type": "string"},
        "errors": {"type": "object", "additionalProperties": {"type": "string"}},
    },
}
SUCCESS_SCHEMA = {
    "type": "object",
    "properties": {"warnings": {"type": "array", "items": {"type": "string"}}},
}
RESPONSES = {
    "200": ("The result is the value of `data`.", SUCCESS_SCHEMA),
    "default": ("The message is also the reason phrase of the status line.", ERROR_SCHEMA),
}
SECURITY_SCHEMES = {
    "token": {
        "type": "apiKey",
        "in": "header",
        "name": "Authorization",
        "description": "PVEAPIToken=USER@pam!NAME=SECRET",
    },
    "ticket": {
        "type": "apiKey",
        "in": "cookie",
        "name": "PVEAuthCookie",
        "description": "Every method except GET also needs the header CSRFPreventionToken.",
    },
}


def build_document(routes: Iterable[Route]) -> dict[str, Any]:
    """Describe the routes."""
    paths: dict[str, dict[str, Any]] = {}
    schemas: dict[str, Any] = {}
    for route in routes:
        path = route.path.replace(":path}", "}")
        paths.setdefault(path, {})[route.method.lower()] = _describe_route(route, path, schemas)
    responses = {
        status: {"description": text, "content": {JSON: {"schema": schema}}}
        for status, (text, schema) in RESPONSES.items()
    }
    return {
        "openapi": "3.1.0",
        "info": {"title": "Slipway REST API", "version": __version__},
        "servers": [{"url": PREFIX}],
        "security": [{name: []} for name in SECURITY_SCHEMES],
        "paths": paths,
        "components": {
            "securitySchemes": SECURITY_SCHEMES,
            "responses": responses,
            "schemas": schemas,
        },
    }


def summarize_route(route: Route) -> str:
    """Return the first paragraph of a route's docstring in one line."""
    return " ".join((inspect.getdoc(route.function) or "").partition("\n\n")[0].split())


def _describe_route(route: Route, path: str, schemas: dict[str, Any]) -> dict[str, Any]:
    fields, required = _list_fields(route, schemas)
    in_path = re.findall(r"\{(\w+)\}", path)
    parameters = [
        {"name": name, "in": "path", "required": True, "schema": fields.pop(name)}
        for name in in_path
    ]
    described = {
        "summary": summarize_route(route),
        "description": inspect.getdoc(route.function) or "",
        "x-role": route.role.name.lower(),
        "parameters": parameters,
        "responses": {x: {"$ref": f"#/components/responses/{x}"} for x in RESPONSES},
        **({"security": []} if route.public else {}),
    }
    if route.method in ("GET", "DELETE") or route.takes_upload:
        parameters += [
            {"name": name, "in": "query", "required": name in required, "schema": schema}
            for name, schema in fields.items()
        ]
    elif fields:
        body = {"type": "object", "properties": fields, "required": sorted(required & {*fields})}
        described["requestBody"] = {"content": {x: {"schema": body} for x in (FORM, JSON)}}
    if route.takes_upload:
        described["requestBody"] = {"required": True, "content": {"multipart/form-data": {}}}
    return described


def _list_fields(route: Route, schemas: dict[str, Any]) -> tuple[dict[str, Any], set[str]]:
    """Return the schema of each parameter, and the required ones. Shared types go to `schemas`."""
    schema = route.parameters.model_json_schema(ref_template="#/components/schemas/{model}")
    schemas.update(schema.get("$defs", {}))
    numbered, fields = list_numbered_keys(route.parameters), {}
    for name, field in schema["properties"].items():
        if name in numbered:
            text = {"description": field["description"]} if "description" in field else {}
            each = {**text, **field.get("additionalProperties", {})}
            fields.update({f"{name}{number}": each for number in range(numbered[name])})
        elif name not in route.fixed:
            fields[name] = {key: value for key, value in field.items() if key != "title"}
    return fields, set(schema.get("required", ()))
