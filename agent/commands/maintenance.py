"""`slipway maintenance`: drain a node, and return it to service."""

from __future__ import annotations

import argparse
import datetime
import json
import logging
import sys
import time

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.registry import DRAIN_RULES
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration
from agent.core.errors import SlipwayError, TransientError
from agent.core.wait import poll_until
from agent.guests import shutdown
from agent.guests.definitions.model import format_guest_key
from agent.guests.definitions.unavailable_nodes import parse_leaving_nodes
from agent.guests.ha.query import find_guest_claim
from agent.guests.maintenance import operations as maintenance_operations
from agent.guests.maintenance.model import (
    STOP_RULE,
    DrainPlan,
    parse_home_nodes,
    parse_maintenance_records,
)
from agent.guests.maintenance.plan import check_drain_plan, format_drain_plan
from agent.guests.maintenance.query import read_drain_plan
from agent.overview.client import fetch

DEFAULT_TIMEOUT = datetime.timedelta(hours=2)
POLL_SECONDS = 2.0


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
    corosync_conf.require_corosync_conf()
    node, shared = options.node, Cib()
    drain_plan = _table(node)
    print(format_drain_plan(drain_plan), flush=True)
    if options.dry_run:
        return 0
    check_drain_plan(drain_plan)
    maintenance_operations.enter_maintenance(node, shared, stay=options.stay)
    maintenance_operations.start_maintenance_if_needed(local_node_name(), shared.texts())
    state = poll_until(
        lambda current: current is None or bool(current.why) or current.state == "empty",
        lambda: parse_maintenance_records(shared.texts()).get(node),
        options.limit.total_seconds(),
        POLL_SECONDS,
    )
    if state is None:
        raise SlipwayError(f"another command ended the maintenance of {node}")
    if state.why:
        raise SlipwayError(
            f"{node} could not be drained: {state.why}",
            hint=f"to retry: slipway maintenance on {node}; to end it: slipway maintenance off "
            f"{node}",
        )
    if state.state != "empty":
        raise TransientError(
            f"{node} is still draining after the timeout",
            hint=f"Draining continues. To end it, run: slipway maintenance off {node}",
        )
    print(f"{node} is drained")
    return 0


def end_maintenance(options: argparse.Namespace) -> int:
    """Return a node to service."""
    corosync_conf.require_corosync_conf()
    shared = Cib()
    maintenance_operations.leave_maintenance(options.node, shared)
    maintenance_operations.start_maintenance_if_needed(local_node_name(), shared.texts())
    print(f"{options.node} is in service again; its guests return within minutes")
    return 0


def show_status(options: argparse.Namespace) -> int:
    """Print the nodes in maintenance, and the guests that will return to them."""
    corosync_conf.require_corosync_conf()
    texts = Cib().texts()
    nodes, away = parse_maintenance_records(texts), parse_home_nodes(texts)
    if options.json:
        rows = {
            name: {"state": one.state, "since": one.time, "stay": one.stay, "why": one.why}
            for name, one in nodes.items()
        }
        down = {
            name: int(time.time()) - since for name, since in parse_leaving_nodes(texts).items()
        }
        print(json.dumps({"nodes": rows, "away": away, "leaving": down}, indent=2))
        return 0
    for name, one in nodes.items():
        since = datetime.datetime.fromtimestamp(one.time).strftime("%Y-%m-%d %H:%M")
        print(f"{name:20} {one.state} since {since}{f': {one.why}' if one.why else ''}")
    for key, home in away.items():
        print(f"{format_guest_key(key)} will return to {home}")
    if not nodes and not away:
        print("no node is in maintenance")
    return 0


def set_drain_rule(options: argparse.Namespace) -> int:
    """Store whether draining migrates or stops a guest."""
    corosync_conf.require_corosync_conf()
    key, _ = find_guest_claim(options.guest)
    DRAIN_RULES[key].write(Cib(), options.rule)
    return 0


def show_drain_plan(_options: argparse.Namespace) -> int:
    """Print this node's drain plan as JSON, for the other nodes."""
    print(read_drain_plan(local_node_name()).model_dump_json())
    return 0


def run_pending_steps(_options: argparse.Namespace) -> int:
    """Run this node's pending maintenance steps. slipway-maintenance.service calls this."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    maintenance_operations.run_maintenance(local_node_name())
    return 0


def drain_before_shutdown(_options: argparse.Namespace) -> int:
    """Migrate guests away, because the node is shutting down."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    if local_daemons.is_cluster_configured():
        maintenance_operations.drain_for_shutdown(
            local_node_name(), shutdown.read_shutdown_timeout()
        )
    return 0


def _table(node: str) -> DrainPlan:
    """Return a node's drain plan, as that node reports it. Raises SlipwayError."""
    if node == local_node_name():
        return read_drain_plan(node)
    cluster = corosync_conf.require_corosync_conf()
    addresses = {each.name: each.addresses[0] for each in cluster.nodes}
    if node not in addresses:
        raise SlipwayError(f"{node} is not a member", hint=f"members are: {', '.join(addresses)}")
    answer = fetch(addresses[node], "maintenance")
    part = answer.parts.get("table")
    if part is None or part.value is None:
        why = answer.error or (part.error if part else "its response has no drain plan")
        raise SlipwayError(
            f"{node} did not report its guests: {why}",
            hint="If the node is off, its HA-managed guests fail over. Check: slipway cluster "
            "status",
        )
    return DrainPlan.model_validate(part.value)
