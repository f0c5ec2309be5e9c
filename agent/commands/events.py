"""`slipway events`: the problem history and the audit log of all nodes."""

from __future__ import annotations

import argparse
import json
import time
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from typing import Any

from agent.cluster.names import local_node_name
from agent.commands.parsers import Subcommands, add_json_option
from agent.core import event_log
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.overview.client import OverviewPoller, fetch
from agent.overview.model import NodeReport, format_level


def add_parser(commands: Subcommands) -> None:
    """Add `events` to the command line."""
    parser = add_command(
        commands,
        "events",
        "show the problem history and the audit log",
        "Show the cluster's problems and the `slipway` commands that users ran in the last 90 "
        "days, oldest first.",
        "slipway events --last 20",
    )
    add_json_option(parser)
    parser.add_argument(
        "--last", type=int, default=0, metavar="NUMBER", help="show only the newest NUMBER events"
    )
    parser.add_argument("--here", action="store_true", help="show only this node's events")
    set_handler(parser, show_events)


def show_events(options: argparse.Namespace) -> int:
    """Print the events, oldest first."""
    if options.here:
        rows = [event.model_dump() for event in event_log.read_events(time.time())]
    else:
        rows = merge_events(_fetch_events())
    rows = rows[-options.last :] if options.last > 0 else rows
    print(json.dumps(rows) if options.json else "\n".join(map(format_event, rows)) or "no events")
    return 0


def _fetch_events() -> dict[str, NodeReport]:
    """Fetch the event log of each node."""
    watch = OverviewPoller(local_node_name())
    watch.take("", watch.fetch("127.0.0.1", "cluster"))
    hosts = {name: host for name, (host, _) in watch.places().items() if name}
    with ThreadPoolExecutor(max_workers=64) as pool:
        asking = {name: pool.submit(fetch, host, "events") for name, host in hosts.items()}
        return {name: answer.result() for name, answer in asking.items()}


def merge_events(answers: Mapping[str, NodeReport]) -> list[dict[str, Any]]:
    """Merge the nodes' events, oldest first, and add the node's name to each.

    A node that reports no event log, such as one with an older release, contributes nothing.
    """
    logs = ((node, answer.parts.get("events")) for node, answer in answers.items())
    rows: Iterable[dict[str, Any]] = (
        {**event, "node": node} for node, part in logs if part for event in part.value or ()
    )
    return sorted(rows, key=lambda event: float(event["time"]))


def format_event(event: Mapping[str, Any]) -> str:
    """Format an event as one line."""
    at = datetime.fromtimestamp(event["time"])
    who = f"{event['who']}: " if event["who"] else f"{format_level(event['kind'])}: "
    who += "failed: " if event["kind"] == "failed" else ""
    on = f"  {event['node']}" if "node" in event else ""
    return f"{at:%Y-%m-%d %H:%M}{on}  {who}{event['what']}"
