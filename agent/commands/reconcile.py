"""`slipway reconcile`: what the node's service repairs automatically."""

from __future__ import annotations

import argparse
import logging
import sys

from agent.commands.calls import add_node_option, call_operation
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.service.reconcile import operations

DIFFERENT_STATUS = 3


def add_parser(commands: Subcommands) -> None:
    """Add `reconcile` to the command line."""
    actions = add_command_group(
        commands,
        "reconcile",
        "show or run the node's automatic repairs",
        "The node's service compares the node with what it should be, and repairs the difference.",
        "slipway reconcile status",
    )
    parser = add_command(
        actions,
        "status",
        "show what is not repaired yet",
        "List the differences that are not repaired. Exit status: 0, or 3 if there is one.",
        "slipway reconcile status --node node2",
    )
    add_node_option(parser)
    add_json_option(parser)
    set_handler(parser, print_status)
    parser = add_command(
        actions,
        "run",
        "run a reconciler now",
        "Run one of this node's reconcilers, and print what it still waits for. It needs root.",
        "slipway reconcile run members",
    )
    parser.add_argument("name", metavar="NAME", help=f"one of: {', '.join(operations.NAMES)}")
    set_handler(parser, run_reconciler)


def print_status(options: argparse.Namespace) -> int:
    """Print the differences."""
    status = call_operation(options, operations.read_differences, Request())
    lines = [f"{x.name}: for {x.seconds} s: {x.reason}" for x in status.differences]
    print(
        status.model_dump_json(indent=2) if options.json else "\n".join(lines) or "No differences."
    )
    return DIFFERENT_STATUS if lines else 0


def run_reconciler(options: argparse.Namespace) -> int:
    """Run a reconciler, and print what it waits for."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    request = operations.RunRequest(name=options.name)
    for reason in call_operation(options, operations.run_reconciler, request):
        print(f"waiting: {reason}")
    return 0
