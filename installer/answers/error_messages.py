"""Turn pydantic's validation errors into messages about the answer file."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pydantic_core import ErrorDetails

from agent.core.key_positions import KeyPath
from installer.answers.problems import (
    KeyValidationProblem,
    format_value_hiding_secrets,
    suggest_close_match,
)
from installer.answers.schema_index import SchemaIndex, collect_choices, describe_allowed_values

# An unknown-key error lists the valid keys only if there are at most this many.
MAX_LISTED_KEYS = 20


def explain_validation_error(
    error: ErrorDetails, data: object, allowed: SchemaIndex
) -> KeyValidationProblem:
    """Describe an error: its key in `data`, the given value, and the allowed values."""
    explainer = EXPLAINERS_BY_ERROR_TYPE.get(error["type"], _explain_value)
    if error["loc"][-1:] == ("[key]",):
        explainer = _explain_name
    return explainer(error, data, allowed)


def find_key_path(data: object, location: tuple[str | int, ...]) -> KeyPath:
    """Convert pydantic's error location to a key path, dropping the names of union members."""
    path: KeyPath = ()
    for step in location:
        if isinstance(data, dict) and step in data:
            data = data[step]
        elif isinstance(data, list) and isinstance(step, int) and step < len(data):
            data = data[step]
        else:
            continue
        path = (*path, step)
    return path


def _explain_missing(
    error: ErrorDetails, data: object, allowed: SchemaIndex
) -> KeyValidationProblem:
    path = (*find_key_path(data, error["loc"][:-1]), error["loc"][-1])
    return _missing(path, allowed)


def _find_tag_key(error: ErrorDetails) -> str:
    """Return the key that selects a union's member. Pydantic lists its alias after its name."""
    return str(error["ctx"]["discriminator"]).rpartition(" | ")[2].strip("'")


def _explain_missing_tag(
    error: ErrorDetails, data: object, allowed: SchemaIndex
) -> KeyValidationProblem:
    tag = _find_tag_key(error)
    return _missing((*find_key_path(data, error["loc"]), tag), allowed)


def _missing(path: KeyPath, allowed: SchemaIndex) -> KeyValidationProblem:
    meaning = allowed.meaning(path)
    expected = describe_allowed_values(allowed.at(path)) + (f" ({meaning})" if meaning else "")
    return KeyValidationProblem(path, f"is missing, expected {expected}", is_omission=True)


def _explain_unknown_tag(
    error: ErrorDetails, data: object, allowed: SchemaIndex
) -> KeyValidationProblem:
    tag = _find_tag_key(error)
    path = (*find_key_path(data, error["loc"]), tag)
    return _invalid_value(path, error["ctx"]["tag"], allowed)


def _explain_unknown(
    error: ErrorDetails, data: object, allowed: SchemaIndex
) -> KeyValidationProblem:
    path = find_key_path(data, error["loc"])
    key, known = str(path[-1]), allowed.keys(path[:-1])
    members = [str(step) for step in error["loc"] if step not in path]
    if key.replace("_", "-") != key and key.replace("_", "-") in known:
        return KeyValidationProblem(path, f"is given twice, also as {key.replace('_', '-')}")
    if key in known:
        return KeyValidationProblem(
            path, f'is not allowed with "{members[-1]}"' if members else "is given twice"
        )
    if key.partition(".")[0] in known:
        return KeyValidationProblem(
            path, f"is one key because of its quotes: write {key} without them"
        )
    if path[:-1] and key.replace("_", "-") in allowed.keys(()):
        return KeyValidationProblem(
            path, "is not a known key here; it belongs at the top of the file, before any table"
        )
    hint = suggest_close_match(key, known)
    if not hint and len(known) <= MAX_LISTED_KEYS:
        hint = f", expected one of {', '.join(sorted(known))}"
    return KeyValidationProblem(path, f"is not a known key{hint}")


def _explain_conflict(
    error: ErrorDetails, data: object, allowed: SchemaIndex
) -> KeyValidationProblem:
    path, context = find_key_path(data, error["loc"]), error["ctx"]
    return KeyValidationProblem(path, str(context["message"]), bool(context.get("is_omission")))


def _explain_refused(
    error: ErrorDetails, data: object, allowed: SchemaIndex
) -> KeyValidationProblem:
    path = find_key_path(data, error["loc"])
    return _invalid_value(path, error["input"], allowed, str(error["ctx"]["allowed"]))


def _explain_name(error: ErrorDetails, data: object, allowed: SchemaIndex) -> KeyValidationProblem:
    return KeyValidationProblem(
        find_key_path(data, error["loc"][:-1]), f"cannot be a name here: {error['msg']}"
    )


def _explain_value(error: ErrorDetails, data: object, allowed: SchemaIndex) -> KeyValidationProblem:
    path = find_key_path(data, error["loc"])
    return _invalid_value(
        path, error["input"], allowed, describe_allowed_values(allowed.at(path)) or error["msg"]
    )


def _invalid_value(
    path: KeyPath, given: Any, allowed: SchemaIndex, expected: str = ""
) -> KeyValidationProblem:
    nodes = allowed.at(path)
    secret = allowed.is_secret(path)
    choices = [str(choice) for choice in collect_choices(nodes)]
    hint = "" if secret or len(choices) < 2 else suggest_close_match(given, choices)
    expected = expected or describe_allowed_values(nodes)
    return KeyValidationProblem(
        path,
        f"{format_value_hiding_secrets(given, nodes, secret)} is given, expected {expected}{hint}",
    )


EXPLAINERS_BY_ERROR_TYPE: dict[
    str, Callable[[ErrorDetails, object, SchemaIndex], KeyValidationProblem]
] = {
    "missing": _explain_missing,
    "extra_forbidden": _explain_unknown,
    "union_tag_not_found": _explain_missing_tag,
    "union_tag_invalid": _explain_unknown_tag,
    "conflict": _explain_conflict,
    "refused": _explain_refused,
}
