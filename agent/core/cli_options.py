"""Options that never drop a value silently: a list collects repetitions, and any other warns."""

from __future__ import annotations

import argparse
import sys
from typing import Any

from agent.core.cli_abbreviations import find_released_meaning
from agent.core.cli_help import list_visible_commands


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
            names = ", ".join(list_visible_commands(action) or action.choices)
            raise argparse.ArgumentError(action, f"invalid choice: {value!r} (choose from {names})")
        super()._check_value(action, value)

    def _get_option_tuples(self, option_string: str) -> Any:
        """Return the options that an abbreviation can stand for."""
        matches = super()._get_option_tuples(option_string)
        if len(matches) < 2:
            return matches
        meant = find_released_meaning(self.prog, option_string.partition("=")[0])
        return [each for each in matches if each[1] == meant] or matches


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
