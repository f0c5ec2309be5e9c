"""Parts of the command line that many commands share."""

from __future__ import annotations

import argparse
from typing import TypeAlias

from agent.core.cli_help import add_command

Subcommands: TypeAlias = "argparse._SubParsersAction[argparse.ArgumentParser]"
# The summary of a command that only units and hooks run, which hides it from lists of commands.
INTERNAL = ""


def add_command_group(
    commands: Subcommands, name: str, summary: str, description: str, *examples: str
) -> Subcommands:
    """Add a command that requires a subcommand. The arguments are those of `add_command`."""
    parser = add_command(commands, name, summary, description, *examples)
    return parser.add_subparsers(required=True, metavar="ACTION")


def add_json_option(parser: argparse._ActionsContainer) -> None:
    """Add --json."""
    parser.add_argument("--json", action="store_true", help="print JSON")


def add_dry_run_option(parser: argparse.ArgumentParser) -> None:
    """Add the option for a dry run."""
    parser.add_argument(
        "--dry-run",
        "--explain",
        dest="explain",
        action="store_true",
        help="print the commands instead of running them",
    )
