"""`slipway ceph`: replicated storage on the members' own disks."""

from __future__ import annotations

import argparse

from agent.ceph import operations
from agent.commands.calls import call_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_table import format_table
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request

GIB = 1 << 30


def add_parser(commands: Subcommands) -> None:
    """Add `ceph` to the command line."""
    actions = add_command_group(
        commands,
        "ceph",
        "show the replicated storage on the members' own disks",
        "Show the Ceph cluster that provides the storage `cluster`.",
        "slipway ceph status",
    )
    parser = add_command(
        actions,
        "status",
        "show Ceph's health, monitors and disks",
        "Show Ceph's health with what to do about each problem, its monitors, and its disks.",
        "slipway ceph status",
    )
    add_json_option(parser)
    set_handler(parser, show_status)
    parser = add_command(
        actions,
        "sync",
        INTERNAL,
        "Set up and start this node's Ceph daemons. slipway-ceph.service runs this.",
        "slipway ceph sync",
    )
    set_handler(parser, synchronize)


def show_status(options: argparse.Namespace) -> int:
    """Print the status."""
    status = call_operation(options, operations.read_status, Request())
    if options.json:
        print(status.model_dump_json(indent=2))
        return 0
    print(f"Health: {status.health}")
    for check in status.checks:
        print(f"  {check.message}. {check.advice}")
    monitors = (f"{x.name}{'' if x.in_quorum else ' (down)'}" for x in status.monitors)
    print(f"Monitors: {', '.join(monitors)}")
    if pool := status.pool:
        used, free = pool.stored_bytes / GIB, pool.available_bytes / GIB
        print(f"Pool: {pool.copies} copies, {used:.1f} GiB stored, {free:.1f} GiB available")
    rows = (
        (str(x.id), x.node, x.device, "up" if x.up else "down", f"{x.size_bytes / GIB:.1f} GiB")
        for x in status.osds
    )
    print(format_table(("OSD", "NODE", "DEVICE", "STATE", "SIZE"), rows))
    return 0


def synchronize(options: argparse.Namespace) -> int:
    """Converge this node."""
    call_operation(options, operations.synchronize, Request())
    return 0
