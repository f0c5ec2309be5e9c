"""`slipway api`: the node's service."""

from __future__ import annotations

import argparse

from agent.commands.api_tokens import add_token_commands
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler


def add_parser(commands: Subcommands) -> None:
    """Add `api` to the command line."""
    description = "Offer this node's operations and status. slipway-api.service runs this."
    actions = add_command_group(commands, "api", INTERNAL, description, "slipway api serve")
    parser = add_command(actions, "serve", INTERNAL, description, "slipway api serve")
    set_handler(parser, serve_api)
    add_token_commands(actions)


def serve_api(_options: argparse.Namespace) -> int:
    """Serve until the process is terminated."""
    # Imported late, because workstations build the manual pages without uvicorn.
    from agent.service.server import serve

    serve()
    return 0
