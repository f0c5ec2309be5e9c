"""`slipway vm clone`, `slipway vm template` and `slipway vm migrate`."""

from __future__ import annotations

import argparse

from agent.commands.calls import add_no_wait_option, call_change
from agent.commands.guest_selection import add_guests_arguments
from agent.commands.parsers import Subcommands
from agent.commands.request_options import add_request_options, read_request
from agent.commands.vm.common import add_vm_arguments, select_vm
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.guests.vm.clones import operations
from agent.guests.vm.migration.operations import MigrateRequest, migrate_vm


def add_parsers(actions: Subcommands) -> None:
    """Add the subcommands."""
    parser = add_command(
        actions,
        "clone",
        "copy a VM or a template",
        "Create a stopped copy of a VM, with a new UUID and new MAC addresses, on the original's "
        "node. The original may be running.",
        "slipway vm clone web web2 --storage nas",
        "slipway vm clone debian web3 --linked",
    )
    add_vm_arguments(parser)
    parser.add_argument("new_name", metavar="NEW", help="name of the clone")
    add_request_options(parser, operations.CloneRequest, exclusive=("linked", "storage"))
    add_no_wait_option(parser)
    set_handler(parser, clone_vm, report="Cloned VM {name} as {new_name}.")

    parser = add_command(
        actions,
        "template",
        "make a VM a template",
        "Make a stopped VM a template. A template cannot start, and can have linked clones.",
        "slipway vm template debian",
    )
    add_vm_arguments(parser)
    parser.add_argument("--undo", action="store_true", help="make it an ordinary VM again")
    set_handler(parser, set_template, report=_choose_report)

    parser = add_command(
        actions,
        "migrate",
        "migrate a VM to another node",
        "Migrate a running or stopped VM to another node, with its local disks.",
        "slipway vm migrate web node2",
    )
    add_guests_arguments(parser, "vm", with_destination=True)
    add_no_wait_option(parser)
    set_handler(parser, migrate, report="Migrated VM {name} to {node}.")


def _choose_report(options: argparse.Namespace) -> str:
    return "VM {name} is no longer a template." if options.undo else "VM {name} is now a template."


def clone_vm(options: argparse.Namespace) -> int:
    """Clone a VM."""
    request = read_request(operations.CloneRequest, options, new_name=options.new_name)
    return call_change(options, operations.clone_vm, request)


def set_template(options: argparse.Namespace) -> int:
    """Make a VM a template, or an ordinary VM again."""
    request = operations.TemplateRequest(**select_vm(options), template=not options.undo)
    return call_change(options, operations.set_template, request)


def migrate(options: argparse.Namespace) -> int:
    """Migrate a VM to another node."""
    request = MigrateRequest(guest=options.name, node=options.node, dry_run=options.explain)
    return call_change(options, migrate_vm, request)
