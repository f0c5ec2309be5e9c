"""Parses and validates a configuration file. Errors have the file, line and column."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from pydantic import SecretStr, ValidationError
from pydantic_core import ErrorDetails

from agent.configuration.document import NEW_SECRET, PLACEHOLDER, mask_secrets
from agent.configuration.model import Section
from agent.configuration.secrets.references import StoredSecret
from agent.configuration.values import dump_value
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.key_positions import KeyPath, find_key_positions, offset_to_line_and_column
from agent.core.text_encoding import decode_text
from agent.core.toml import TomlError, parse_toml

MAX_FILE_BYTES = 512 << 10
MAX_SHOWN_PROBLEMS = 40
MESSAGES = {"missing": "is missing", "extra_forbidden": "is not a known key"}
Problem = tuple[KeyPath, str]


@dataclass(frozen=True)
class ConfigurationFile:
    """A file's name for messages, and its text."""

    name: str
    text: str

    @classmethod
    def decode(cls, name: str, content: bytes) -> ConfigurationFile:
        """Return the file with these bytes. Raises SlipwayError."""
        if len(content) > MAX_FILE_BYTES:
            raise _make_error(name, [f"{name}: it is larger than {MAX_FILE_BYTES >> 10} KiB"])
        try:
            return cls(name, decode_text(content))
        except UnicodeDecodeError:
            raise _make_error(name, [f"{name}: it is not UTF-8 text"]) from None

    def parse(
        self, sections: Mapping[str, Section[Any]], read_current: Callable[[Section[Any]], Any]
    ) -> dict[Section[Any], Any]:
        """Return the value of each section in the file. Raises SlipwayError with all errors.

        `read_current` returns the value whose secrets replace the file's placeholders.
        """
        values, problems = {}, list[Problem]()
        for name, given in self._load().items():
            if name not in sections:
                problems.append(((name,), f"is not one of the sections {', '.join(sections)}"))
                continue
            section = sections[name]
            current = read_current(section)
            data = _restore_secrets(given, dump_value(section, current))
            try:
                values[section] = section.complete(current, section.adapter.validate_python(data))
            except ValidationError as error:
                problems += [_explain(name, given, x) for x in error.errors(include_input=False)]
            else:
                problems += _find_placeholders((name,), dump_value(section, values[section]))
        if problems:
            raise self.make_error(problems)
        return values

    def make_error(self, problems: Sequence[Problem]) -> SlipwayError:
        """Return the error that lists problems in the order of the file."""
        positions, lines = find_key_positions(self.text, "toml"), []
        for path, message in sorted(problems, key=lambda each: positions.offset(each[0])):
            line, column = offset_to_line_and_column(self.text, positions.offset(path))
            key = "".join(f"[{x}]" if isinstance(x, int) else f".{x}" for x in path)[1:]
            lines.append(f"{self.name}:{line}:{column}: {key}: {message}")
        return _make_error(self.name, lines)

    def _load(self) -> dict[str, Any]:
        try:
            return parse_toml(self.text)
        except TomlError as error:
            line, column = error.place
            raise _make_error(self.name, [f"{self.name}:{line}:{column}: {error.reason}"]) from None


def _make_error(name: str, lines: Sequence[str]) -> SlipwayError:
    shown = ["".join(x if x.isprintable() else "?" for x in each[:400]) for each in lines]
    if len(lines) > MAX_SHOWN_PROBLEMS:
        shown[MAX_SHOWN_PROBLEMS:] = [f"and {len(lines) - MAX_SHOWN_PROBLEMS} more"]
    return SlipwayError(
        f"the file has {len(lines)} error{'s' if len(lines) > 1 else ''}, so nothing was changed",
        where=name,
        hint="\n  ".join(shown),
        code=ErrorCode.INVALID,
    )


def _explain(name: str, data: Any, error: ErrorDetails) -> Problem:
    """Pydantic's location also has the names of union members, which are not keys of the file."""
    path: KeyPath = (name,)
    for step in error["loc"]:
        if step in (range(len(data)) if isinstance(data, list) else _list_keys(data)):
            path, data = (*path, step), data[step]
    if error["type"] == "missing":
        path = (*path, error["loc"][-1])
    if error["type"] == "refused":
        return path, f"expected {error['msg']}"
    if error["type"] == "union_tag_invalid":
        path = (*path, "type") if "type" in _list_keys(data) else path
        return path, f"expected one of {error['ctx']['expected_tags']}"
    message = MESSAGES.get(error["type"]) or error["msg"].removeprefix("Value error, ")
    return path, message


def _list_keys(data: object) -> list[str]:
    return list(data) if isinstance(data, dict) else []


def _restore_secrets(given: Any, current: Any) -> Any:
    """Replace placeholders. A list item keeps its secrets only if it is otherwise unchanged."""
    if isinstance(given, dict) and isinstance(current, dict):
        return {key: _restore_secrets(each, current.get(key)) for key, each in given.items()}
    if isinstance(given, list) and isinstance(current, list):
        unused, masked, items = list(current), mask_secrets(current), []
        for each in given:
            index = masked.index(each) if each in masked else None
            items.append(each if index is None else unused.pop(index))
            if index is not None:
                del masked[index]
        return items
    return current if given == PLACEHOLDER and isinstance(current, SecretStr) else given


def _find_placeholders(path: KeyPath, data: Any) -> Iterator[Problem]:
    if isinstance(data, dict | list):
        for key, each in data.items() if isinstance(data, dict) else enumerate(data):
            yield from _find_placeholders((*path, key), each)
    elif isinstance(data, SecretStr) and not isinstance(data, StoredSecret):
        if data.get_secret_value() in (PLACEHOLDER, NEW_SECRET):
            yield path, "there is no secret to keep here; write the secret itself"
