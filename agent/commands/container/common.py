"""The arguments that several container commands have."""

from __future__ import annotations

import argparse
from typing import Any

from agent.commands.parsers import Subcommands, add_dry_run_option
from agent.core.cli_help import add_command


def add_container_command(
    actions: Subcommands, name: str, summary: str, description: str, *examples: str
) -> argparse.ArgumentParser:
    """Add a command that changes a container. The examples follow `slipway container`."""
    lines = (f"slipway container {example}" for example in examples)
    parser = add_command(actions, name, summary, description, *lines)
    parser.add_argument("name", metavar="NAME", help="name of the container")
    add_dry_run_option(parser)
    return parser


def select_container(options: argparse.Namespace) -> dict[str, Any]:
    """Return the values of those arguments, for a request."""
    return {"name": options.name, "dry_run": options.explain}
