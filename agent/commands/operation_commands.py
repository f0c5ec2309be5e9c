"""Commands that consist of one changing operation, from which they get their options and help."""

from __future__ import annotations

import argparse
from collections.abc import Callable
from typing import Any

from agent.commands.calls import add_no_wait_option, call_change
from agent.commands.parsers import Subcommands
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Operation, Plan, Request


def add_operation(
    actions: Subcommands, operation: Operation[Any, Plan], summary: str, example: str, *named: str
) -> argparse.ArgumentParser:
    """Add the command that has the operation's name. The caller adds the arguments `named`."""
    words, about = operation.name.split("."), str(operation.function.__doc__)
    parser = add_command(actions, words[-1], summary, about, f"slipway {' '.join(words)}{example}")
    set_handler(parser, bind_operation(parser, operation, *named))
    return parser


def bind_operation(
    parser: argparse.ArgumentParser, operation: Operation[Any, Any], *named: str
) -> Callable[[argparse.Namespace], int]:
    """Add the operation's options, and return the handler that calls it."""

    def run(options: argparse.Namespace) -> int:
        given = {name: getattr(options, name) for name in named}
        request = read_request(operation.request_type, options, **given)
        return call_change(options, operation, request)

    add_change_options(parser, operation.request_type, is_task=operation.task)
    return run


def add_change_options(
    parser: argparse.ArgumentParser, request: type[Request], *, is_task: bool = True
) -> None:
    """Add the options of a request's fields, and those that every change has."""
    add_request_options(parser, request)
    parser.add_argument(
        "--dry-run", "--explain", action="store_true", help="only show what would happen"
    )
    if is_task:
        add_no_wait_option(parser)
