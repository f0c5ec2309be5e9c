"""One layout for the `--help` of every command: a description, the options, then examples."""

from __future__ import annotations

import argparse
import textwrap
from typing import Any

WIDTH = 78


def add_command(
    commands: argparse._SubParsersAction[argparse.ArgumentParser],
    name: str,
    summary: str,
    description: str,
    *examples: str,
) -> argparse.ArgumentParser:
    """Add a command and return its parser.

    Args:
        summary: The command's line in the list of commands; if empty, it is not listed.
        description: Complete sentences for the command's own help; they are wrapped here.
        examples: Complete command lines, which are never wrapped.
    """
    heading = "examples:" if len(examples) > 1 else "example:"
    listed: dict[str, Any] = {"help": summary} if summary else {}
    return commands.add_parser(
        name,
        description=textwrap.fill(description, WIDTH, break_on_hyphens=False),
        epilog="\n  ".join((heading, *examples)),
        formatter_class=argparse.RawDescriptionHelpFormatter,
        **listed,
    )


def list_visible_commands(commands: argparse._SubParsersAction[Any]) -> list[str]:
    """Return the names that the help lists, which omits internal commands."""
    return [each.dest for each in commands._choices_actions]
