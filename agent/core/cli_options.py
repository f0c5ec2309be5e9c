"""Options that never drop a value silently: a list collects repetitions, and any other warns."""

from __future__ import annotations

import argparse
import difflib
import sys
from typing import Any

from agent.core.cli_help import list_visible_commands

# Verbs that users take for each other.
SYNONYMS = (
    {"create", "add"},
    {"delete", "remove", "revoke"},
    {"download", "fetch"},
    {"job", "schedule"},
)


class CommandParser(argparse.ArgumentParser):
    """The parser of a program. Its subcommands' parsers have the same class."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.given: dict[argparse.Action, object] = {}
        for name in (None, "store"):
            self.register("action", name, SingleOption)

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        """Parse a command line, whatever earlier ones have given."""
        self.given = {}
        return super().parse_known_args(args, namespace)

    def _check_value(self, action: argparse.Action, value: Any) -> None:
        if isinstance(action, argparse._SubParsersAction) and value not in action.choices:
            names = list_visible_commands(action) or list(action.choices)
            problem = f"invalid choice: {value!r} (choose from {', '.join(names)})"
            raise argparse.ArgumentError(action, problem + _suggest_command(value, names))
        super()._check_value(action, value)


def _suggest_command(word: str, names: list[str]) -> str:
    """Return a "did you mean" hint if a command has the word's meaning or nearly its spelling."""
    close = [name for name in names if any({word, name} <= verbs for verbs in SYNONYMS)]
    close += difflib.get_close_matches(word, names, n=1, cutoff=0.75)
    return f'; did you mean "{close[0]}"?' if close else ""


class SingleOption(argparse.Action):
    """An option with one value. The last one counts, because scripts override defaults that way.

    A command with the default `refuses_repeats` rejects a second value instead.
    """

    def __call__(
        self, parser: Any, namespace: argparse.Namespace, values: Any, option: str | None = None
    ) -> None:
        if parser.given.setdefault(self, values) != values:
            if parser.get_default("refuses_repeats"):
                raise argparse.ArgumentError(self, "takes one value, but is given twice")
            print(f"warning: {option} takes one value, so only its last is used", file=sys.stderr)
        setattr(namespace, self.dest, values)


class ListOption(argparse.Action):
    """An option whose values are separated by commas, given by repetition, or both.

    Its `type` converts one occurrence to a list or a tuple. Without one, the result is text with
    commas.
    """

    def __call__(
        self, _parser: Any, namespace: argparse.Namespace, values: Any, _option: str | None = None
    ) -> None:
        earlier = getattr(namespace, self.dest)
        if earlier and earlier is not self.default:
            is_text = isinstance(values, str)
            values = ",".join(filter(None, (earlier, values))) if is_text else earlier + values
        setattr(namespace, self.dest, values)


def split_commas(text: str) -> list[str]:
    """Split an option's value. Empty items are kept, so that they are reported as invalid."""
    return [word.strip() for word in text.split(",")]


def split_unless_empty(text: str) -> list[str]:
    """Split the value of an option for which '' stands for an empty list."""
    return split_commas(text) if text else []
