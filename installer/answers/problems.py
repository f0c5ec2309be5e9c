"""Problems in an answer file, each with a key path and a message that follows "key: "."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from difflib import get_close_matches

from agent.core.errors import SlipwayError
from agent.core.key_positions import KeyPath
from installer.answers.schema_index import SchemaNode

# Messages truncate values to this many characters.
MAX_SHOWN_CHARACTERS = 60
# Errors beyond this number are only counted.
MAX_SHOWN_PROBLEMS = 40


@dataclass(frozen=True)
class KeyValidationProblem:
    """One problem at a key of the document. More keys can resolve it if it `is_omission`."""

    path: KeyPath
    message: str
    is_omission: bool = False


class AnswerError(SlipwayError):
    """The answer file is invalid.

    Attributes:
        lines: One line per error, with its position.
        problems: The same errors as data, if the file could be parsed.
    """

    def __init__(
        self,
        name: str,
        lines: Sequence[str],
        total: int,
        problems: Sequence[KeyValidationProblem] = (),
    ) -> None:
        self.problems = tuple(problems)
        self.lines = tuple(lines)
        self.total = total
        rest = [f"and {total - len(lines)} more"] if total > len(lines) else []
        super().__init__(
            f"the answer file has {total} error{'s' if total > 1 else ''}",
            where=name,
            hint="\n  ".join([*lines, *rest]),
        )


def format_key_path(path: KeyPath) -> str:
    """Format a key path, such as disk-setup.data[0].name."""
    text = ""
    for step in path:
        text += f"[{step}]" if isinstance(step, int) else f".{_quoted(step)}"
    return text.removeprefix(".")


def _quoted(step: str) -> str:
    return f'"{_shorten(step)}"' if "." in step else _shorten(step)


def _shorten(text: str) -> str:
    shown = text if text.isprintable() else json.dumps(text)
    return shown if len(shown) <= MAX_SHOWN_CHARACTERS else f"{shown[:MAX_SHOWN_CHARACTERS]}…"


def format_value_hiding_secrets(value: object, nodes: Sequence[SchemaNode], secret: bool) -> str:
    """Format a value for an error message, hiding secrets."""
    if isinstance(value, dict):
        return "a table"
    if isinstance(value, (list, tuple)):
        return "a list"
    kinds = {node.get("type") for node in nodes}
    if secret:
        return "a hidden value"
    if isinstance(value, str) and kinds <= {"object", "array"}:
        # The string may be a secret under the wrong key.
        return "a string"
    return _shorten(re.sub(r"(?<=//)\S*@", "***@", json.dumps(value, ensure_ascii=False)))


def suggest_close_match(word: object, choices: Collection[str]) -> str:
    """Return a "did you mean" hint if the word is close to a choice, else an empty string."""
    close = get_close_matches(str(word)[:MAX_SHOWN_CHARACTERS], sorted(choices), n=1, cutoff=0.6)
    return f'; did you mean "{close[0]}"?' if close else ""
