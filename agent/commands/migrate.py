"""`slipway migrate`: live migration of a VM to another node."""

from __future__ import annotations

import argparse

from agent.cluster.names import local_node_name
from agent.commands.parsers import Subcommands
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.command_plan import add_dry_run_option
from agent.guests.migration.operations import migrate


def add_parser(commands: Subcommands) -> None:
    """Add `migrate` to the command line."""
    parser = add_command(
        commands,
        "migrate",
        "live-migrate a VM to another node",
        "Live-migrate a VM to another node. Run this on the VM's node, or on any node if the VM "
        "is HA-managed. Disks that the destination cannot access are copied.",
        "slipway migrate web node2",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest")
    parser.add_argument("node", metavar="NODE", help="the destination node")
    add_dry_run_option(parser)
    set_handler(parser, run_migrate, report="Migrated guest {guest} to {node}.")


def run_migrate(options: argparse.Namespace) -> int:
    """Migrate a guest to another node."""
    migrate(options.guest, options.node, local_node_name(), show=options.explain)
    return 0
