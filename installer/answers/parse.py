"""Parse the bytes of an answer file, with limits on size, nesting depth and time."""

from __future__ import annotations

import json
import math
import re
import unicodedata
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from agent.core.key_positions import (
    DocumentFormat,
    KeyPath,
    KeyPositions,
    find_key_positions,
    offset_to_line_and_column,
)
from agent.core.text_encoding import decode_text
from agent.core.toml import TOO_DEEP_MESSAGE, TomlError, is_too_deep, parse_toml
from agent.core.toml_errors import explain_syntax
from installer.answers.problems import (
    MAX_SHOWN_PROBLEMS,
    AnswerError,
    KeyValidationProblem,
    format_key_path,
)

MAX_ANSWER_BYTES = 1 << 20
# The TOML and JSON parsers accept larger integers than the programs that use the values.
MAXIMUM_INTEGER = 2**63 - 1
# SSH keys and scripts may contain tabs and line breaks. No value needs other control characters.
CONTROL_CHARACTERS = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f\ud800-\udfff]")


@dataclass(frozen=True)
class ParsedDocument:
    """A parsed answer file that has not been validated yet."""

    name: str
    data: Any
    positions: KeyPositions

    def error(self, problems: Sequence[KeyValidationProblem], total: int = 0) -> AnswerError:
        """Build an error for these problems. `total` is the full count if the list is truncated."""
        return AnswerError(self.name, self.lines(problems), total or len(problems), problems)

    def lines(self, problems: Sequence[KeyValidationProblem]) -> list[str]:
        """Format one line per problem, in file order. Long lists are truncated."""
        formatted = []
        ordered = sorted(problems, key=lambda problem: self.positions.offset(problem.path))
        for problem in ordered[:MAX_SHOWN_PROBLEMS]:
            place = offset_to_line_and_column(
                self.positions.text, self.positions.offset(problem.path)
            )
            key = format_key_path(problem.path)
            formatted.append(
                _line(self.name, place, f"{key}: {problem.message}" if key else problem.message)
            )
        return formatted


def _line(name: str, place: tuple[int, int], message: str) -> str:
    return f"{name}:{place[0]}:{place[1]}: {message}"


def too_large_error(name: str, limit: int = MAX_ANSWER_BYTES) -> AnswerError:
    """Return the error for a file of more than `limit` bytes."""
    return AnswerError(name, [f"{name}: it is larger than {limit // 1024} KiB"], 1)


def parse_document(
    content: bytes, name: str, format: DocumentFormat, limit: int = MAX_ANSWER_BYTES
) -> ParsedDocument:
    """Parse TOML or JSON. Raises AnswerError for invalid syntax or an exceeded limit."""
    if len(content) > limit:
        raise too_large_error(name, limit)
    text = _decode(content, name)
    data = _parse_toml(text, name, limit) if format == "toml" else _parse_json(text, name)
    document = ParsedDocument(name, data, find_key_positions(text, format))
    problems = [
        KeyValidationProblem(path, "is given twice") for path in document.positions.repeated
    ]
    problems += _check_values(data)
    if problems:
        raise document.error(problems)
    return document


def _decode(content: bytes, name: str) -> str:
    try:
        # Some systems save "ü" as two code points, while a keyboard types one. Without
        # normalization, a password would not match.
        return unicodedata.normalize("NFC", decode_text(content))
    except UnicodeDecodeError as error:
        before = decode_text(error.object[: error.start], "replace")
        place = offset_to_line_and_column(before, len(before))
        message = "this is not UTF-8 text; save the file as UTF-8"
        raise AnswerError(name, [_line(name, place, message)], 1) from None


def _parse_toml(text: str, name: str, limit: int) -> object:
    try:
        return parse_toml(text, limit)
    except TomlError as error:
        raise AnswerError(name, [_line(name, error.place, error.reason)], 1) from None


def _parse_json(text: str, name: str) -> object:
    try:
        data = json.loads(text)
    except RecursionError:
        raise AnswerError(name, [_line(name, (1, 1), TOO_DEEP_MESSAGE)], 1) from None
    except json.JSONDecodeError as error:
        place = error.lineno, error.colno
        message = f"not valid JSON: {error.msg}{explain_syntax(text, error.lineno)}"
        raise AnswerError(name, [_line(name, place, message)], 1) from None
    except ValueError as error:
        raise AnswerError(name, [_line(name, (1, 1), f"not valid JSON: {error}")], 1) from None
    if is_too_deep(data):
        raise AnswerError(name, [_line(name, (1, 1), TOO_DEEP_MESSAGE)], 1)
    return data


def _check_values(data: object) -> Iterator[KeyValidationProblem]:
    """Yield the values that are valid TOML or JSON but that no answer file key accepts."""
    waiting: list[tuple[KeyPath, object]] = [((), data)]
    while waiting:
        path, value = waiting.pop()
        if message := _check_value(value):
            yield KeyValidationProblem(path, message)
        if isinstance(value, list):
            waiting += [((*path, number), item) for number, item in enumerate(value)]
        elif isinstance(value, dict):
            for key, item in value.items():
                if CONTROL_CHARACTERS.search(key):
                    yield KeyValidationProblem((*path, key), "has a control character in its name")
                waiting.append(((*path, key), item))


def _check_value(value: object) -> str:
    if isinstance(value, str):
        return "has a control character in it" if CONTROL_CHARACTERS.search(value) else ""
    if isinstance(value, float) and not math.isfinite(value):
        return "must be a finite number"
    if isinstance(value, int) and abs(value) > MAXIMUM_INTEGER:
        return f"must be a number of at most {MAXIMUM_INTEGER}"
    if value is None or isinstance(value, (bool, int, float, list, dict)):
        return ""
    return "is a date or a time, which no key accepts; put text in quotes"
