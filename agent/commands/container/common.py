"""The arguments that several container commands have."""

from __future__ import annotations

import argparse
from typing import Any

from agent.commands.calls import call_operation
from agent.commands.parsers import Subcommands, add_dry_run_option
from agent.core.cli_help import add_command
from agent.guests.container.model import ContainerDetails, ContainerQuery
from agent.guests.container.operations import show_container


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


def read_details(options: argparse.Namespace) -> ContainerDetails:
    """Return the settings of the container that NAME names. Raises SlipwayError."""
    return call_operation(options, show_container, ContainerQuery(name=options.name))
