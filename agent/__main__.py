"""The slipway command of the node."""

from __future__ import annotations

import argparse
import importlib
import os
import shlex
import sys
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from agent import __version__
from agent.commands.catalogue import COMMANDS
from agent.core.caller import acting_as, identify_process
from agent.core.cli_help import list_visible_commands
from agent.core.cli_options import CommandParser
from agent.core.cli_progress import printing_messages
from agent.core.cli_terminal import TaskStarted, run_handler
from agent.core.errors import SlipwayError


def make_parser(command: str = "") -> argparse.ArgumentParser:
    """Return the parser for one command, or for all commands if `command` is unknown.

    Shell completion and the manual pages need all commands. Importing all their modules takes four
    times as long as importing those of `status`.
    """
    parser = CommandParser(
        prog="slipway",
        description="Manage this Slipway node, its cluster and its guests.",
        epilog="examples:\n  slipway status\n  slipway container create --help",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=f"slipway {__version__}")
    parser.set_defaults(preload_commands=_preload_commands)
    subparsers = parser.add_subparsers(required=True, metavar="COMMAND")
    for module in [COMMANDS[command]] if command in COMMANDS else COMMANDS.values():
        importlib.import_module(module).add_parser(subparsers)
    return parser


def main(
    arguments: Sequence[str] | None = None, parser: argparse.ArgumentParser | None = None
) -> int:
    """Run one command and return its exit status; 1 after an error, 130 after Ctrl-C.

    The node's service passes the parser that it has built in advance.
    """
    try:
        return dispatch(arguments, parser)
    except SlipwayError as error:
        print(f"slipway: {error}", file=sys.stderr)
    except OSError as error:
        where = f"{error.filename}: " if error.filename else ""
        print(f"slipway: {where}{error.strerror or error}", file=sys.stderr)
    except KeyboardInterrupt:
        return 130
    return 1


def dispatch(
    arguments: Sequence[str] | None = None, parser: argparse.ArgumentParser | None = None
) -> int:
    """Run one command and return its exit status. Raises what the command raises."""
    words = sys.argv[1:] if arguments is None else arguments
    if "_ARGCOMPLETE" in os.environ:
        words = os.environ.get("COMP_LINE", "").split()[1:]
    parser = parser or make_parser(words[0] if words else "")
    if "_ARGCOMPLETE" in os.environ:
        _complete(parser)
    options = parser.parse_args(arguments)
    with acting_as(identify_process(_describe_command(words, options))), printing_messages():
        try:
            return int(getattr(options, "run_command", run_handler)(options))
        except TaskStarted as started:
            print(started.task_id)
            return 0


def _preload_commands() -> Callable[[], int]:
    """Import all commands. Returns the function with which the service's workers run one."""
    return partial(main, None, make_parser())


def _describe_command(words: Sequence[str], options: argparse.Namespace) -> str:
    """Return the command line for the audit log, or "" if it may contain a secret."""
    return "" if getattr(options, "takes_secret", False) else shlex.join(("slipway", *words))


def _complete(parser: argparse.ArgumentParser) -> None:
    """Print the completions for the shell's command line, and exit."""
    from argcomplete.finders import CompletionFinder

    class Finder(CompletionFinder):
        def _get_subparser_completions(self, commands: Any, prefix: str) -> list[str]:
            return [name for name in list_visible_commands(commands) if name.startswith(prefix)]

    Finder()(parser, exit_method=sys.exit)  # type: ignore[no-untyped-call]


if __name__ == "__main__":
    from agent.core.entry_point import run_program

    sys.exit(run_program("python3 -m agent", main))
