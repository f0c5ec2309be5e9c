"""`slipway problems`: the problems of the whole cluster, and their remedies."""

from __future__ import annotations

import argparse
import json
from collections.abc import Sequence
from datetime import datetime

from agent.commands.parsers import Subcommands, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.monitoring.overview.model import Problem, format_level
from agent.monitoring.overview.operations import list_problems
from agent.runtime.dispatch import router


def add_parser(commands: Subcommands) -> None:
    """Add `problems` to the command line."""
    parser = add_command(
        commands,
        "problems",
        "show the cluster's problems and their remedies",
        "Query every node and show the problems, most severe first. Exit status: 0, or 3 if a "
        "problem is critical.",
        "slipway problems",
    )
    add_json_option(parser)
    set_handler(parser, show_problems)


def show_problems(options: argparse.Namespace) -> int:
    """Print the problems and return the exit status."""
    found = read_cluster_problems()
    objects = [problem.model_dump(mode="json") for problem in found]
    print(json.dumps(objects, indent=2) if options.json else format_problems(found))
    return choose_exit_status(found)


def read_cluster_problems() -> tuple[Problem, ...]:
    """Query every node and return the cluster's problems."""
    return router.call(list_problems, Request())


def format_problems(found: Sequence[Problem]) -> str:
    """Format each problem, followed by its remedy."""
    lines = []
    for problem in found:
        since = f" (since {_format_time(problem.since)})" if problem.since else ""
        lines.append(f"{format_level(problem.level)}: {problem.what}{since}")
        lines += [f"  {problem.todo}"] if problem.todo else []
    return "\n".join(lines or ["nothing is wrong"])


def _format_time(since: float) -> str:
    return f"{datetime.fromtimestamp(since):%Y-%m-%d %H:%M}"


def choose_exit_status(found: Sequence[Problem]) -> int:
    """Return the exit status: 3 if a problem is critical, otherwise 0."""
    return 3 if any(problem.level == "danger" for problem in found) else 0
