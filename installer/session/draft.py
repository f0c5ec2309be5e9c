"""The draft: an incomplete answer file, held as plain data. Pure.

The draft uses the answer file's keys, so the answer schema validates it and it can be saved without
conversion. Invalid values stay in the draft as the user typed them.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pydantic import SecretStr, TypeAdapter, ValidationError

from agent.core.urls import mask_secrets
from installer.answers.disks import DiskSetup
from installer.answers.error_messages import explain_validation_error
from installer.answers.load import answer_schema_index as allowed
from installer.answers.problems import KeyValidationProblem
from installer.answers.schema import Answer

Document = dict[str, Any]
# Front ends receive this placeholder instead of a secret.
SECRET_PLACEHOLDER = "********"
# The user consents to erasing by typing the confirmation. A saved answer file omits these keys.
ERASE_CONSENT = {"wipe": "selected", "rename_old_storage": True}
DISK_SETUP_ADAPTER: TypeAdapter[DiskSetup] = TypeAdapter(DiskSetup)


def with_value(document: Document, path: Sequence[str], value: object) -> Document:
    """Return a copy with one key set, creating parent tables as needed. None removes the key."""
    key, *rest = path
    copy = dict(document)
    if rest:
        inner = copy.get(key)
        copy[key] = with_value(inner if isinstance(inner, dict) else {}, rest, value)
    elif value is None:
        copy.pop(key, None)
    else:
        copy[key] = value
    return copy


def add_default_console_parameter(document: Document, parameter: str) -> Document:
    """Return a copy with this console= kernel parameter added, unless one is already set."""
    path = ("system", "kernel-parameters")
    words = value_at(document, path) or []
    if not isinstance(words, list) or any(str(word).startswith("console=") for word in words):
        return document
    return with_value(document, path, [*words, parameter])


def value_at(document: Document, path: Sequence[str | int]) -> Any:
    """Return the value at this path, or None if there is none."""
    value: Any = document
    for key in path:
        if isinstance(key, int):
            value = value[key] if isinstance(value, list) and key < len(value) else None
        else:
            value = value.get(key) if isinstance(value, dict) else None
    return value


def validate_draft(document: Document) -> tuple[Answer | None, tuple[KeyValidationProblem, ...]]:
    """Validate the draft. Return the answer if it is valid, otherwise None and the problems."""
    try:
        return Answer.model_validate_json(json.dumps(document), strict=True), ()
    except ValidationError as error:
        problems = (
            explain_validation_error(detail, document, allowed())
            for detail in error.errors(include_url=False)
        )
        return None, tuple(dict.fromkeys(problems))


def parse_disk_setup(document: Document) -> DiskSetup | None:
    """Return the draft's [disk-setup] table if that table alone is valid."""
    try:
        return DISK_SETUP_ADAPTER.validate_json(
            json.dumps(document.get("disk-setup", {})), strict=True
        )
    except ValidationError:
        return None


def mask_draft_secrets(document: Document) -> Document:
    """Return a copy of the draft with its secrets masked, for front ends."""
    copy: Document = _masked(document, ())
    return copy


def _masked(value: Any, path: tuple[str | int, ...]) -> Any:
    if isinstance(value, dict):
        return {key: _masked(inner, (*path, key)) for key, inner in value.items()}
    if isinstance(value, list):
        return [_masked(inner, (*path, number)) for number, inner in enumerate(value)]
    if value and allowed().is_secret(path):
        return SECRET_PLACEHOLDER
    return mask_secrets(value) if isinstance(value, str) else value


def restore_secrets(value: Any, old: Any) -> Any:
    """Return a table that a front end has sent back, with the secrets that it received masked."""
    if isinstance(value, dict) and isinstance(old, dict):
        return {
            key: (
                old.get(key)
                if inner == SECRET_PLACEHOLDER
                else restore_secrets(inner, old.get(key))
            )
            for key, inner in value.items()
        }
    return value


def draft_from_answer(answer: Answer) -> Document:
    """Convert an answer to a draft. The draft contains the secrets in clear text."""
    document: Document = _plain(answer.model_dump(by_alias=True, exclude_unset=True))
    return document


def _plain(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _plain(inner) for key, inner in value.items()}
    if isinstance(value, (list, tuple)):
        return [_plain(inner) for inner in value]
    if isinstance(value, Path):
        return str(value)
    return value.get_secret_value() if isinstance(value, SecretStr) else value
