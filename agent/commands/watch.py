"""`slipway watch`: periodic health checks and notifications, run by slipway-watch.service."""

from __future__ import annotations

import argparse

from agent.commands.calls import call_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.monitoring.alerts.watch import monitor_forever
from agent.monitoring.health.operations import read_health


def add_parser(commands: Subcommands) -> None:
    """Add `watch` to the command line."""
    actions = add_command_group(
        commands,
        "watch",
        INTERNAL,
        "Monitor this node's health. slipway-watch.service runs this.",
        "slipway watch show",
    )
    parser = add_command(
        actions,
        "run",
        INTERNAL,
        "Run health checks and send notifications until terminated.",
        "slipway watch run",
    )
    set_handler(parser, run_monitoring)
    parser = add_command(
        actions,
        "show",
        INTERNAL,
        "Print the latest health check results as JSON.",
        "slipway watch show",
    )
    set_handler(parser, show_health)


def run_monitoring(_options: argparse.Namespace) -> int:
    """Run health checks and send notifications until the process is terminated."""
    monitor_forever()


def show_health(options: argparse.Namespace) -> int:
    """Print the latest health check results. Raises SlipwayError if they are outdated."""
    print(call_operation(options, read_health, Request()).model_dump_json())
    return 0
