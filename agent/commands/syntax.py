"""Tells the web UI how a command is written, so that it can show a form's equivalent command."""

from __future__ import annotations

import argparse
import importlib
from typing import Any

from pydantic import Field

from agent.commands.catalogue import COMMANDS
from agent.commands.request_options import FieldOption
from agent.core.caller import Role
from agent.core.cli_options import CommandParser, ListOption
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation


class SyntaxRequest(Request):
    """The words of a command after `slipway`."""

    words: tuple[str, ...] = Field(min_length=1, max_length=8)


class Argument(LenientModel):
    """An argument of a command.

    Attributes:
        path: The place of its value in the request.
        option: The option that precedes the value; empty for a positional argument or a switch.
        switches: The options without a value that stand for "true" and "false".
        default: The value for which it is omitted.
        empty: The word for an empty text or list.
        commas: The items of a list form one word.
    """

    path: tuple[str, ...]
    option: str = ""
    switches: dict[str, str] = {}
    default: Any = None
    empty: str = ""
    commas: bool = False
    is_size: bool = False
    is_secret: bool = False


class Syntax(LenientModel):
    """A command's current name, and its arguments, of which the positional ones come first."""

    words: tuple[str, ...]
    arguments: tuple[Argument, ...]


@operation("command.syntax", role=Role.ANYONE, changes=False)
def read_syntax(request: SyntaxRequest) -> Syntax:
    """Describe a command. Raises SlipwayError if it does not exist."""
    parser = CommandParser(prog="slipway")
    if module := COMMANDS.get(request.words[0]):
        importlib.import_module(module).add_parser(parser.add_subparsers())
    for word in request.words:
        groups = (x.choices for x in parser._actions if isinstance(x, argparse._SubParsersAction))
        if word not in (commands := next(groups, {})):
            raise SlipwayError("there is no such command", code=ErrorCode.NOT_FOUND)
        parser = commands[word]
    actions = (*parser._get_positional_actions(), *parser._get_optional_actions())
    return Syntax(words=tuple(parser.prog.split()), arguments=tuple(map(_describe, actions)))


def _describe(action: argparse.Action) -> Argument:
    names, default = action.option_strings, action.default
    values: dict[str, Any] = {"path": (action.dest,), "commas": isinstance(action, ListOption)}
    if action.nargs == 0:
        meanings = ("false",) if action.const is False else ("true", "false")
        values["switches"] = dict(zip(meanings, names[:1] if action.const else names, strict=False))
    elif names:
        values["option"] = names[0]
    declared: FieldOption | None = vars(action).get("declaration")
    if declared:
        # A command merges the options of another model with the current values.
        default = declared.field.default if issubclass(declared.model, Request) else None
        values |= {"path": declared.path, "empty": next(iter(declared.option.empty), "")}
        values |= {
            "is_size": declared.is_size,
            "is_secret": declared.option.read in ("password", "secret"),
        }
    is_plain = names and isinstance(default, int | str | tuple | list)
    return Argument(**values, default=default if is_plain else None)
