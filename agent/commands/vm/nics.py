"""`slipway vm nic`."""

from __future__ import annotations

import argparse

from agent.commands.calls import call_change, call_operation
from agent.commands.output import (
    add_list_command,
    print_json,
    print_table,
)
from agent.commands.parsers import Subcommands, add_command_group
from agent.commands.request_options import add_request_options, read_request
from agent.commands.vm.common import add_vm_arguments, select_vm
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.guests.vm import model, operations

NIC_HELP = "name of the NIC in `slipway vm show`, such as net0"


def add_parsers(actions: Subcommands) -> None:
    """Add the subcommands."""
    example = "slipway vm nic add web --bridge vmbr1 --vlan 20"
    summary = "manage the NICs of a VM"
    nic = add_command_group(actions, "nic", summary, "Manage the NICs of a VM.", example)
    parser = add_list_command(nic, "the NICs of a VM", list_nics, "web")
    parser.add_argument("name", metavar="NAME", help="name of the VM")

    parser = add_command(nic, "add", "add a NIC", "Add a NIC to a VM, also while it runs.", example)
    add_vm_arguments(parser)
    add_request_options(parser, model.AddNicRequest)
    parser.add_argument("--index", type=int, metavar="N", help="name it netN; default: the next")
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
    add_request_options(parser, model.SetNicRequest)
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


def list_nics(options: argparse.Namespace) -> int:
    """Print the NICs."""
    vm = call_operation(options, operations.read_vm_details, model.VmQuery(name=options.name))
    rows = ((x.name, x.mac, x.bridge, x.vlan, x.model, x.trunks, x.guard) for x in vm.nics)
    headings = "NIC,MAC,BRIDGE,VLAN,MODEL,TRUNKS,GUARD"
    return print_json(vm.nics) if options.json else print_table(headings, rows)


def add_nic(options: argparse.Namespace) -> int:
    """Add a NIC."""
    request = read_request(model.AddNicRequest, options)
    if getattr(options, "index", None) is None:
        return call_change(options, operations.add_vm_nic, request)
    vm = call_operation(options, operations.read_vm_configuration, model.VmQuery(name=options.name))
    if (nic := f"net{options.index}") in vm.next.nics:
        raise SlipwayError(f"the VM already has the NIC {nic}", code=ErrorCode.CONFLICT)
    change = model.SetRequest(
        **select_vm(options), nics={nic: request.settings}, revision=vm.revision
    )
    return call_change(options, operations.change_vm_settings, change)


def set_nic(options: argparse.Namespace) -> int:
    """Change a NIC."""
    request = read_request(model.SetNicRequest, options, nic=options.nic)
    return call_change(options, operations.change_vm_nic, request)


def remove_nic(options: argparse.Namespace) -> int:
    """Remove a NIC."""
    request = model.NicRequest(**select_vm(options), nic=options.nic)
    return call_change(options, operations.remove_vm_nic, request)
