"""`slipway migrate`: live migration of a VM to another node."""

from __future__ import annotations

import argparse

from agent.commands.calls import add_no_wait_option, call_change
from agent.commands.parsers import Subcommands, add_dry_run_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.guests.vm.migration.operations import MigrateRequest, migrate_vm


def add_parser(commands: Subcommands) -> None:
    """Add `migrate` to the command line."""
    parser = add_command(
        commands,
        "migrate",
        "live-migrate a VM to another node",
        "Migrate a VM to another node. Disks that the destination cannot access are copied.",
        "slipway migrate web node2",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest")
    parser.add_argument("node", metavar="NODE", help="the destination node")
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, run_migrate, report="Migrated guest {guest} to {node}.")


def run_migrate(options: argparse.Namespace) -> int:
    """Migrate a guest to another node."""
    request = MigrateRequest(guest=options.guest, node=options.node, dry_run=options.explain)
    return call_change(options, migrate_vm, request)
