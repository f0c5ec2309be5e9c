"""Load an answer file: return a validated `Answer`, or report all of its errors."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from pydantic import ValidationError
from pydantic_core import ErrorDetails

from agent.core.bounded import TooLarge, read_bounded
from agent.core.key_positions import DocumentFormat, KeyPath
from agent.core.ssh_keys import SSH_KEY_PATTERN
from installer.answers.error_messages import explain_validation_error, find_key_path
from installer.answers.normalize import normalize_values
from installer.answers.parse import (
    MAX_ANSWER_BYTES,
    ParsedDocument,
    parse_document,
    too_large_error,
)
from installer.answers.problems import AnswerError, KeyValidationProblem
from installer.answers.schema import Answer, answer_json_schema
from installer.answers.schema_index import SchemaIndex

# An invalid file can have hundreds of thousands of errors, and explaining each one is slow.
MAX_EXPLAINED_ERRORS = 1000


@dataclass(frozen=True)
class LoadedAnswer:
    """A valid answer file and the warnings about it."""

    answer: Answer
    warnings: tuple[str, ...]


def read_answer_bytes(path: Path) -> bytes:
    """Read an answer file. Raises AnswerError if it is too large, SlipwayError if unreadable."""
    try:
        return read_bounded(path, MAX_ANSWER_BYTES)
    except TooLarge:
        raise too_large_error(str(path)) from None


def choose_format(path: Path) -> DocumentFormat:
    """Return the format that a file's name indicates."""
    return "json" if path.suffix.lower() == ".json" else "toml"


def read_answer_file(path: Path) -> LoadedAnswer:
    """Load an answer file. Raises SlipwayError."""
    return load_answer(read_answer_bytes(path), str(path), choose_format(path))


def load_answer(text: bytes, name: str, format: DocumentFormat = "toml") -> LoadedAnswer:
    """Parse and validate an answer file. `name` identifies the file in messages.

    Raises:
        AnswerError: The file is invalid. The error lists all problems.
    """
    document = parse_document(text, name, format)
    allowed = answer_schema_index()
    try:
        data = normalize_values(document.data, allowed)
        answer = Answer.model_validate_json(json.dumps(data), strict=True)
    except ValidationError as error:
        raise build_answer_error(error, document, allowed) from None
    spellings = list(_other_spellings(document.data, allowed))
    if surplus := [
        KeyValidationProblem(path, "is not a known key") for path, key in spellings if not key
    ]:
        raise document.error(surplus)
    warnings = [
        KeyValidationProblem(path, f"is the older spelling of {key}") for path, key in spellings
    ]
    return LoadedAnswer(answer, tuple(document.lines([*warnings, *_collect_warnings(answer)])))


@cache
def answer_schema_index() -> SchemaIndex:
    """Return the index of the answer file's JSON Schema."""
    return SchemaIndex(answer_json_schema())


def build_answer_error(
    error: ValidationError, document: ParsedDocument, allowed: SchemaIndex
) -> AnswerError:
    """Convert a validation error to an AnswerError. `allowed` is the model's schema index."""
    errors = _drop_follow_up_errors(error.errors(include_url=False))
    errors.sort(key=lambda e: document.positions.offset(find_key_path(document.data, e["loc"])))
    # Several members of a union may report the same problem.
    problems = dict.fromkeys(
        explain_validation_error(details, document.data, allowed)
        for details in errors[:MAX_EXPLAINED_ERRORS]
    )
    total = len(errors) if len(errors) > MAX_EXPLAINED_ERRORS else len(problems)
    return document.error(list(problems), total)


def _drop_follow_up_errors(errors: list[ErrorDetails]) -> list[ErrorDetails]:
    """Drop the errors of lists that are too short only because their items are invalid."""
    parents = {error["loc"][:depth] for error in errors for depth in range(len(error["loc"]))}
    return [e for e in errors if e["type"] != "too_short" or e["loc"] not in parents]


def _other_spellings(
    data: object, allowed: SchemaIndex, path: KeyPath = ()
) -> Iterator[tuple[KeyPath, str]]:
    """Yield each key that is spelled like a model attribute, and its correct spelling.

    Such a key is normally the Proxmox format's older snake_case. Otherwise the correct spelling is
    empty: global_ was never a key.
    """
    if isinstance(data, list):
        for number, item in enumerate(data):
            yield from _other_spellings(item, allowed, (*path, number))
    if isinstance(data, dict):
        known = allowed.keys(path)
        for key, value in data.items():
            newer = key.replace("_", "-")
            if known and key not in known:
                yield (*path, key), newer if newer in known else ""
            yield from _other_spellings(value, allowed, (*path, key))


def _collect_warnings(answer: Answer) -> Iterator[KeyValidationProblem]:
    if answer.global_.subscription_key is not None:
        yield KeyValidationProblem(
            ("global", "subscription-key"), "is not used: there are no subscriptions"
        )
    for number, key in enumerate(answer.global_.root_ssh_keys):
        if not SSH_KEY_PATTERN.search(key):
            yield KeyValidationProblem(
                ("global", "root-ssh-keys", number), "does not look like an SSH key"
            )
    program, hook = answer.first_boot, answer.post_installation_webhook
    if program and program.url and program.url.startswith("http:"):
        yield KeyValidationProblem(
            ("first-boot", "url"), "is plain HTTP: the program can be modified in transit"
        )
    if hook and hook.auth_token and hook.url.startswith("http:"):
        yield KeyValidationProblem(
            ("post-installation-webhook", "url"), "is plain HTTP: the token is sent unencrypted"
        )
