"""`slipway vm nic`."""

from __future__ import annotations

import argparse

from agent.commands.calls import call_change
from agent.commands.parsers import Subcommands, add_command_group
from agent.commands.request_options import add_request_options, read_request
from agent.commands.vm.common import add_vm_arguments, select_vm
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.guests.vm import model, operations

NIC_HELP = "name of the NIC in `slipway vm show`, such as net0"


def add_parsers(actions: Subcommands) -> None:
    """Add the subcommands."""
    example = "slipway vm nic add web --bridge vmbr1 --vlan 20"
    summary = "add, change and remove NICs"
    nic = add_command_group(actions, "nic", summary, "Manage the NICs of a VM.", example)
    parser = add_command(nic, "add", "add a NIC", "Add a NIC to a VM, also while it runs.", example)
    add_vm_arguments(parser)
    add_request_options(parser, model.NicSettings)
    set_handler(parser, add_nic, report="Added a NIC to VM {name}.")

    parser = add_command(
        nic,
        "set",
        "change a NIC",
        "Change a NIC. A running VM gets a new bridge, VLAN, rate or link state immediately.",
        "slipway vm nic set web net0 --rate 100",
    )
    add_vm_arguments(parser)
    parser.add_argument("nic", metavar="NIC", help=NIC_HELP)
    add_request_options(parser, model.NicSettings)
    set_handler(parser, set_nic, report="Changed NIC {nic} of VM {name}.")

    parser = add_command(
        nic,
        "remove",
        "remove a NIC",
        "Remove a NIC from a VM, also while it runs. The other NICs keep their names.",
        "slipway vm nic remove web net1",
    )
    add_vm_arguments(parser)
    parser.add_argument("nic", metavar="NIC", help=NIC_HELP)
    set_handler(parser, remove_nic, report="Removed NIC {nic} from VM {name}.")


def add_nic(options: argparse.Namespace) -> int:
    """Add a NIC."""
    request = read_request(model.AddNicRequest, options)
    return call_change(options, operations.add_vm_nic, request)


def set_nic(options: argparse.Namespace) -> int:
    """Change a NIC."""
    request = read_request(model.SetNicRequest, options, nic=options.nic)
    return call_change(options, operations.change_vm_nic, request)


def remove_nic(options: argparse.Namespace) -> int:
    """Remove a NIC."""
    request = model.NicRequest(**select_vm(options), nic=options.nic)
    return call_change(options, operations.remove_vm_nic, request)
