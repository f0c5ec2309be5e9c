"""`slipway overview`: the status of the whole cluster, as the dashboard shows it."""

from __future__ import annotations

import argparse

from agent.commands import problems
from agent.commands.calls import call_operation
from agent.commands.parsers import Subcommands, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.monitoring.overview.model import Overview, ReportSection
from agent.monitoring.overview.operations import follow_overview, read_overview


def add_parser(commands: Subcommands) -> None:
    """Add `overview` to the command line."""
    parser = add_command(
        commands,
        "overview",
        "show every node and the cluster's problems",
        "Query every node, and show its status, the cluster's problems and their remedies. Exit "
        "status: 0, or 3 if a problem is critical.",
        "slipway overview",
        "slipway overview --follow 5",
    )
    add_json_option(parser)
    parser.add_argument(
        "--follow",
        type=float,
        metavar="SECONDS",
        help="poll at this interval, and print each update as one line of JSON",
    )
    set_handler(parser, show_overview)


def show_overview(options: argparse.Namespace) -> int:
    """Print the overview. Returns the exit status."""
    if options.follow:
        for overview in follow_overview(options.follow):
            print(overview.model_dump_json(), flush=True)
    overview = call_operation(options, read_overview, Request())
    print(overview.model_dump_json(indent=2) if options.json else format_overview(overview))
    return problems.choose_exit_status(overview.problems)


def format_overview(seen: Overview) -> str:
    """Format the overview as one line per node, followed by the problems."""
    lines = []
    for name, answer in seen.nodes.items():
        status = answer.parts.get("status", ReportSection()).value or {}
        lines.append(f"{name:20} {answer.error or status.get('stage', 'unknown')}")
    return "\n".join([*lines, problems.format_problems(seen.problems)])
