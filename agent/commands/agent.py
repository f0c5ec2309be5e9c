"""`slipway agent run`: apply the node's configuration. slipway-agent.service runs it."""

from __future__ import annotations

import argparse

from agent.commands.parsers import INTERNAL, Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.lifecycle.first_boot import agent_run, console


def add_parser(commands: Subcommands) -> None:
    """Add `agent` to the command line."""
    actions = add_command_group(
        commands,
        "agent",
        INTERNAL,
        "The first-boot agent, which slipway-agent.service runs.",
        "slipway agent run",
    )
    parser = add_command(
        actions,
        "run",
        "apply the node's configuration",
        "Run every setup step that is needed. Exit status: 0 if the node is ready, 3 if it is not "
        "ready yet, 4 if an administrator must intervene.",
        "slipway agent run",
    )
    set_handler(parser, run_agent)


def run_agent(_options: argparse.Namespace) -> int:
    """Run the agent once and return its exit status. Raises SlipwayError if it is running."""
    console.set_up_logging()
    return agent_run.converge_node()
