"""The subcommands of `slipway vm` that create, change, rename and delete a VM."""

from __future__ import annotations

import argparse

from agent.commands.calls import add_no_wait_option, call_change
from agent.commands.parsers import Subcommands
from agent.commands.request_options import make_request
from agent.commands.vm.common import add_vm_arguments, select_vm
from agent.commands.vm.options import add_settings_options, select_settings
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.guests.vm import model, operations


def add_parsers(actions: Subcommands) -> None:
    """Add the subcommands."""
    _add_create(actions)
    parser = add_command(
        actions,
        "set",
        "change a VM's settings",
        "Change a VM's settings. A running VM gets a change immediately where that is possible; "
        "`slipway vm show` lists the changes that wait for a restart. A repeatable option replaces "
        "all previous values.",
        "slipway vm set web --memory 4G --cores 4",
        "slipway vm set web --iso none --tags prod,web --protected",
    )
    add_vm_arguments(parser)
    add_settings_options(parser)
    parser.set_defaults(takes_secret=True)
    set_handler(parser, set_vm, report="Changed VM {name}.")

    parser = add_command(
        actions,
        "rename",
        "rename a stopped VM",
        "Rename a stopped VM, with its HA resource and its replication job. Its volumes and its "
        "backups keep their names.",
        "slipway vm rename web shop",
    )
    add_vm_arguments(parser)
    parser.add_argument("new", metavar="NEW", help="the new name")
    add_no_wait_option(parser)
    set_handler(parser, rename_vm, report="Renamed VM {name} to {new}.")

    parser = add_command(
        actions,
        "delete",
        "delete a stopped VM with its disks",
        "Delete a stopped VM with its disks, snapshots, replicas, HA resource, UEFI variables and "
        "TPM state. This cannot be undone. Backups, and volumes that other guests use, are kept.",
        "slipway vm delete web",
    )
    add_vm_arguments(parser)
    add_no_wait_option(parser)
    set_handler(
        parser,
        delete_vm,
        question="Delete VM {name} with its disks, snapshots and replicas?",
        report="Deleted VM {name}.",
    )


def _add_create(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "create",
        "create a VM",
        "Create a VM from a cloud image, for an installation from an ISO, or with empty disks. It "
        "gets 2 vCPUs, 2G of RAM and a 20G disk; Windows gets 4G and 64G, UEFI and a TPM. If the "
        "creation fails, nothing is left behind.",
        "slipway vm create web --image debian/13 --ssh-key ~/.ssh/id_ed25519.pub --ip dhcp",
        "slipway vm create office --iso windows.iso --os win11 --memory 8G",
    )
    add_vm_arguments(parser)
    parser.add_argument(
        "--node", dest="target_node", metavar="NODE", help="default: the member with most room"
    )
    add_no_wait_option(parser)
    add_settings_options(parser, model.CreateRequest)
    parser.set_defaults(takes_secret=True)
    set_handler(parser, create_vm, report="Created VM {name}.")


def create_vm(options: argparse.Namespace) -> int:
    """Create a VM."""
    request = make_request(model.CreateRequest, select_settings(options, model.CreateRequest))
    return call_change(options, operations.create_new_vm, request)


def set_vm(options: argparse.Namespace) -> int:
    """Change a VM's settings."""
    request = make_request(model.SetRequest, select_settings(options))
    return call_change(options, operations.change_vm_settings, request)


def rename_vm(options: argparse.Namespace) -> int:
    """Rename a VM."""
    request = model.RenameRequest(**select_vm(options), new=options.new)
    return call_change(options, operations.rename_stopped_vm, request)


def delete_vm(options: argparse.Namespace) -> int:
    """Delete a VM."""
    return call_change(options, operations.delete_stopped_vm, model.VmRequest(**select_vm(options)))
