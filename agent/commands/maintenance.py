"""`slipway maintenance`: drain a node, and return it to service."""

from __future__ import annotations

import argparse
import datetime
import json
import logging
import sys

from agent.commands.calls import call_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration
from agent.core.operation import Request
from agent.lifecycle.maintenance import operations
from agent.lifecycle.maintenance.model import STOP_RULE, format_drain_plan
from agent.lifecycle.maintenance.operations import (
    DrainPlanRequest,
    DrainRequest,
    NodeRequest,
    RuleRequest,
)
from agent.ownership.keys import format_guest_key

DEFAULT_TIMEOUT = datetime.timedelta(hours=2)


def add_parser(commands: Subcommands) -> None:
    """Add `maintenance` to the command line."""
    actions = add_command_group(
        commands,
        "maintenance",
        "drain a node, or return it to service",
        "Drain a node of its guests for maintenance, and return it to service afterwards.",
        "slipway maintenance on node2",
        "slipway maintenance off node2",
    )
    parser = add_command(
        actions,
        "on",
        "drain a node",
        "Show what will happen to each guest of a node, then drain the node. Draining continues "
        "in the background, even after a reboot; `slipway maintenance off` ends it at any time.",
        "slipway maintenance on node2 --dry-run",
        "slipway maintenance on node2 --timeout 30m",
    )
    parser.add_argument("node", metavar="NODE", help="name of the node")
    parser.add_argument(
        "--dry-run", "--explain", action="store_true", help="only show what would happen"
    )
    parser.add_argument(
        "--stay", action="store_true", help="do not move the guests back afterwards"
    )
    parser.add_argument(
        "--timeout",
        "--limit",
        dest="limit",
        type=parse_duration,
        default=DEFAULT_TIMEOUT,
        metavar="TIME",
        help="how long to wait until the node is drained, such as 30m; default: 2h",
    )
    set_handler(parser, drain_node)

    parser = add_command(
        actions,
        "off",
        "return a node to service",
        "End a node's maintenance. It accepts guests again, and its own guests return within "
        "minutes.",
        "slipway maintenance off node2",
    )
    parser.add_argument("node", metavar="NODE", help="name of the node")
    set_handler(parser, end_maintenance)

    parser = add_command(
        actions,
        "status",
        "show the nodes in maintenance",
        "Show the nodes in maintenance, and the guests that will return to them.",
        "slipway maintenance status",
    )
    add_json_option(parser)
    set_handler(parser, show_status)

    parser = add_command(
        actions,
        "rule",
        "choose whether draining migrates or stops a guest",
        "Choose what happens to a guest when its node is drained.",
        f"slipway maintenance rule web {STOP_RULE}",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest")
    parser.add_argument(
        "rule",
        choices=("move", STOP_RULE),
        help="migrate the guest, which is the default, or shut it down until the maintenance ends",
    )
    set_handler(
        parser, set_drain_rule, report="Set the maintenance rule of guest {guest} to {rule}."
    )

    parser = add_command(
        actions,
        "table",
        INTERNAL,
        "Print the drain plan for this node's guests as JSON.",
        "slipway maintenance table",
    )
    set_handler(parser, show_drain_plan)
    parser = add_command(
        actions,
        "work",
        INTERNAL,
        "Run this node's pending steps of any maintenance.",
        "slipway maintenance work",
    )
    set_handler(parser, run_pending_steps)
    parser = add_command(
        actions,
        "leave",
        INTERNAL,
        "Migrate away as many guests as possible, as the node does when it shuts down.",
        "slipway maintenance leave",
    )
    set_handler(parser, drain_before_shutdown)


def drain_node(options: argparse.Namespace) -> int:
    """Drain a node, and wait until it is drained."""
    node = options.node
    drain_plan = call_operation(options, operations.read_drain_table, DrainPlanRequest(node=node))
    print(format_drain_plan(drain_plan), flush=True)
    if options.dry_run:
        return 0
    seconds = options.limit.total_seconds()
    request = DrainRequest(node=node, stay=options.stay, timeout=seconds)
    call_operation(options, operations.turn_maintenance_on, request)
    print(f"{node} is drained")
    return 0


def end_maintenance(options: argparse.Namespace) -> int:
    """Return a node to service."""
    call_operation(options, operations.turn_maintenance_off, NodeRequest(node=options.node))
    print(f"{options.node} is in service again; its guests return within minutes")
    return 0


def show_status(options: argparse.Namespace) -> int:
    """Print the nodes in maintenance, and the guests that will return to them."""
    status = call_operation(options, operations.read_maintenance_status, Request())
    if options.json:
        print(json.dumps(status.model_dump(), indent=2))
        return 0
    for name, one in status.nodes.items():
        since = datetime.datetime.fromtimestamp(one.since).strftime("%Y-%m-%d %H:%M")
        print(f"{name:20} {one.state} since {since}{f': {one.why}' if one.why else ''}")
    for key, home in status.away.items():
        print(f"{format_guest_key(key)} will return to {home}")
    if not status.nodes and not status.away:
        print("no node is in maintenance")
    return 0


def set_drain_rule(options: argparse.Namespace) -> int:
    """Store whether draining migrates or stops a guest."""
    request = RuleRequest(guest=options.guest, rule=options.rule)
    call_operation(options, operations.save_drain_rule, request)
    return 0


def show_drain_plan(_options: argparse.Namespace) -> int:
    """Print this node's drain plan as JSON."""
    print(
        call_operation(_options, operations.read_drain_table, DrainPlanRequest()).model_dump_json()
    )
    return 0


def run_pending_steps(_options: argparse.Namespace) -> int:
    """Run this node's pending maintenance steps. slipway-maintenance.service calls this."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    call_operation(_options, operations.continue_maintenance, Request())
    return 0


def drain_before_shutdown(_options: argparse.Namespace) -> int:
    """Migrate guests away, because the node is shutting down."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    call_operation(_options, operations.drain_stopping_node, Request())
    return 0
