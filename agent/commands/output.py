"""The output of `list` and `show`."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict
from datetime import datetime
from typing import Any, TypeVar

from pydantic import BaseModel

from agent.commands.parsers import Subcommands, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_table import format_table
from agent.core.cli_terminal import is_terminal, set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.sizes import format_bytes

T = TypeVar("T")
Handler = Callable[[argparse.Namespace], int]


def _dump(value: Any) -> object:
    return value.model_dump(mode="json") if isinstance(value, BaseModel) else asdict(value)


def print_json(value: object) -> int:
    """Print models, data classes and containers of them as JSON, and return the status 0."""
    print(json.dumps(value, indent=2, default=_dump))
    return 0


def print_table(headings: str, rows: Iterable[Sequence[object]]) -> int:
    """Print a table, and return the status 0. `headings` are separated by commas."""
    cells = ([str(cell or "").strip() or "-" for cell in row] for row in rows)
    print(format_table(headings.split(","), cells))
    return 0


def print_rows(
    headings: str, rows: Iterable[Sequence[str]], separator: str = "  ", empty: str = ""
) -> int:
    """Print a list that has no header in a pipe, and return the status 0.

    Scripts read each of its lines as an entry, so it is a table only on a terminal.
    """
    if is_terminal(sys.stdout):
        return print_table(headings, rows)
    if text := "\n".join(separator.join(filter(None, row)).rstrip() for row in rows) or empty:
        print(text)
    return 0


def format_minute(seconds: float) -> str:
    """Format seconds since 1970 as local time; 0 is never."""
    return f"{datetime.fromtimestamp(seconds):%Y-%m-%d %H:%M}" if seconds else "never"


def add_list_command(
    actions: Subcommands, what: str, handler: Handler, example: str = ""
) -> argparse.ArgumentParser:
    """Add `list`. `example` has its arguments."""
    line = f"{actions._prog_prefix} list {example}".rstrip()
    parser = add_command(actions, "list", f"list {what}", f"List {what}.", line)
    add_json_option(parser)
    set_handler(parser, handler)
    return parser


def add_show_command(
    actions: Subcommands, what: str, handler: Handler, example: str
) -> argparse.ArgumentParser:
    """Add `show NAME`, whose handler calls `print_entry`. `example` is a name."""
    line = f"{actions._prog_prefix} show {example}"
    parser = add_command(actions, "show", f"show {what}", f"Show all values of {what}.", line)
    parser.add_argument("name", metavar="NAME", help="its name in the list")
    add_json_option(parser)
    set_handler(parser, handler)
    return parser


def find_entry(noun: str, name: str, entries: Mapping[str, T]) -> T:
    """Return an entry of a list by its name. Raises SlipwayError."""
    if name not in entries:
        hint = f"These exist: {', '.join(entries)}" if 0 < len(entries) <= 20 else None
        raise SlipwayError(f"there is no {noun} {name}", hint=hint, code=ErrorCode.NOT_FOUND)
    return entries[name]


def print_entry(options: argparse.Namespace, noun: str, entries: Mapping[str, object]) -> int:
    """Print the entry that NAME names, and return the status 0. Raises SlipwayError."""
    entry = find_entry(noun, options.name, entries)
    if options.json:
        return print_json(entry)
    first, *others = _flatten("", json.loads(json.dumps(entry, default=_dump)))
    print(format_table(first, others))
    return 0


def _flatten(key: str, value: object) -> Iterator[tuple[str, str]]:
    if isinstance(value, list) and any(isinstance(each, dict) for each in value):
        value = dict(enumerate(value, 1))
    if isinstance(value, dict) and value:
        for name, each in value.items():
            yield from _flatten(f"{key}.{name}".lstrip("."), each)
    elif isinstance(value, bool):
        yield key, "yes" if value else "no"
    elif isinstance(value, int) and key.endswith("_bytes"):
        yield key.removesuffix("_bytes"), format_bytes(value)
    elif isinstance(value, list):
        yield key, ", ".join(map(str, value)) or "-"
    else:
        yield key, "-" if value in (None, "", {}) else str(value)
