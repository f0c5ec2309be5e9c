"""`slipway problems`: what is wrong in the whole cluster, and what to do about it."""

from __future__ import annotations

import argparse
import json
from collections.abc import Sequence
from datetime import datetime

from agent.cluster.names import own_name
from agent.overview.ask import Watch
from agent.overview.model import Problem


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `problems` to the command line."""
    parser = commands.add_parser(
        "problems",
        help="show what is wrong in the whole cluster, and what to do",
        description="Ask every member, and show what is wrong, the worst first. Exit status: 0, or "
        "3 when something needs a person.",
    )
    parser.add_argument("--json", action="store_true", help="print a list of objects")
    parser.set_defaults(function=show)


def show(options: argparse.Namespace) -> int:
    """Print the list. Returns the exit status."""
    found = of_cluster()
    objects = [problem.model_dump(mode="json") for problem in found]
    print(json.dumps(objects, indent=2) if options.json else text(found))
    return status(found)


def of_cluster() -> tuple[Problem, ...]:
    """Ask every member."""
    return Watch(own_name()).once().problems


def text(found: Sequence[Problem]) -> str:
    """The list for a person."""
    lines = []
    for problem in found:
        since = f" (since {_day(problem.since)})" if problem.since else ""
        lines.append(f"{problem.level}: {problem.what}{since}")
        lines += [f"  {problem.todo}"] if problem.todo else []
    return "\n".join(lines or ["nothing is wrong"])


def _day(since: float) -> str:
    return f"{datetime.fromtimestamp(since):%Y-%m-%d %H:%M}"


def status(found: Sequence[Problem]) -> int:
    """3 when something needs a person."""
    return 3 if any(problem.level == "danger" for problem in found) else 0
