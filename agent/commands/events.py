"""`slipway events`: the problem history and the audit log of all nodes."""

from __future__ import annotations

import argparse
import json
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from agent.commands.calls import call_operation
from agent.commands.parsers import Subcommands, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.monitoring.overview.model import format_level
from agent.monitoring.overview.operations import EventsRequest, list_events, list_local_events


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
    request = EventsRequest(last=options.last)
    rows = call_operation(options, list_local_events if options.here else list_events, request)
    print(json.dumps(rows) if options.json else "\n".join(map(format_event, rows)) or "no events")
    return 0


def format_event(event: Mapping[str, Any]) -> str:
    """Format an event as one line."""
    at = datetime.fromtimestamp(event["time"])
    who = f"{event['who']}: " if event["who"] else f"{format_level(event['kind'])}: "
    who += "failed: " if event["kind"] == "failed" else ""
    on = f"  {event['node']}" if "node" in event else ""
    return f"{at:%Y-%m-%d %H:%M}{on}  {who}{event['what']}"
