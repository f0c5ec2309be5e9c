"""`slipway usage`: the history of a node's or a guest's CPU, memory, disk and network usage."""

from __future__ import annotations

import argparse
from datetime import datetime

from agent.commands.calls import call_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_table import format_table
from agent.core.cli_terminal import set_handler
from agent.core.progress import warn
from agent.core.sizes import format_bytes
from agent.monitoring.usage import operations
from agent.monitoring.usage.model import RESOLUTIONS, History, Point
from agent.monitoring.usage.recorder import record_forever

HEADINGS = ("TIME", "CPU", "MEMORY", "READ", "WRITTEN", "RECEIVED", "SENT")


def add_parser(commands: Subcommands) -> None:
    """Add `usage` to the command line."""
    actions = add_command_group(
        commands,
        "usage",
        "show the usage history of a node or a guest",
        "Show the average CPU, memory, disk and network usage of the last hour, day, week or year.",
        "slipway usage guest web --period day",
    )
    guest = add_command(
        actions,
        "guest",
        "show a guest's usage history",
        "Show the usage of a guest, on whichever members it has run.",
        "slipway usage guest web --period day",
    )
    guest.add_argument("name", metavar="NAME", help="name of the guest")
    guest.add_argument(
        "--kind", choices=("vm", "container"), help="needed if a VM and a container have the name"
    )
    set_handler(guest, show_guest_history)
    node = add_command(
        actions,
        "node",
        "show a node's usage history",
        "Show the usage of a node, including its guests.",
        "slipway usage node node2 --period week",
    )
    node.add_argument("name", nargs="?", default="", metavar="NODE", help="default: this node")
    set_handler(node, show_node_history)
    for parser in (guest, node):
        parser.add_argument(
            "--period", choices=RESOLUTIONS, default="hour", help="default: %(default)s"
        )
        add_json_option(parser)
    parser = add_command(
        actions,
        "record",
        INTERNAL,
        "Record usage until terminated. slipway-usage.service runs this.",
        "slipway usage record",
    )
    set_handler(parser, record_usage)


def show_guest_history(options: argparse.Namespace) -> int:
    """Print a guest's history."""
    request = operations.GuestHistoryRequest(
        name=options.name, kind=options.kind, period=options.period
    )
    return _show(options, call_operation(options, operations.read_guest_history, request))


def show_node_history(options: argparse.Namespace) -> int:
    """Print a node's history."""
    request = operations.NodeHistoryRequest(node=options.name, period=options.period)
    return _show(options, call_operation(options, operations.read_node_history, request))


def record_usage(_options: argparse.Namespace) -> int:
    """Record usage until the process is terminated."""
    record_forever()


def _show(options: argparse.Namespace, history: History) -> int:
    if options.json:
        print(history.model_dump_json())
        return 0
    if history.missing:
        warn(f"the history on {', '.join(history.missing)} is not available")
    rows = [_format_point(point) for point in history.points]
    print(format_table(HEADINGS, rows) if rows else "No usage was recorded in this period.")
    return 0


def _format_point(point: Point) -> tuple[str, ...]:
    busy, cores = point.busy_cores, point.cores
    rates = (point.read, point.written, point.received, point.sent)
    return (
        f"{datetime.fromtimestamp(point.time):%Y-%m-%d %H:%M}",
        f"{busy / cores:.1%}" if busy is not None and cores else "-",
        "-" if point.memory is None else format_bytes(round(point.memory)),
        *("-" if rate is None else _format_rate(rate) for rate in rates),
    )


def _format_rate(rate: float) -> str:
    return f"{format_bytes(round(rate))}/s" if rate >= 2**20 else f"{rate / 2**10:.1f} KiB/s"
