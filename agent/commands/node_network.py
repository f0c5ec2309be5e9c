"""`slipway node network`: a node's own interfaces."""

from __future__ import annotations

import argparse
import sys
from functools import partial
from typing import Any

from agent.commands.calls import add_no_wait_option, add_node_option, call_change, call_operation
from agent.commands.output import (
    add_list_command,
    add_show_command,
    print_entry,
    print_json,
    print_table,
)
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_dry_run_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import ask_for_confirmation, set_handler
from agent.core.operation import ChangeRequest, Operation, Plan, Request
from agent.network.node import operations
from agent.network.node.model import Interface

COMMAND = "slipway node network"


def add_commands(groups: Subcommands) -> None:
    """Add `network` below `node`."""
    example = f"{COMMAND} list --node node2"
    actions = add_command_group(
        groups,
        "network",
        "change a node's bridges, bonds, VLANs and addresses",
        "Collect changes with `create`, `set` and `delete`, and `apply` them together. The node "
        "reverts them unless you `confirm` them.",
        example,
    )
    add_node_option(add_list_command(actions, "interfaces and pending changes", list_interfaces))
    add_node_option(add_show_command(actions, "an interface", show_interface, "vmbr0"))
    add = partial(_add_change, actions)
    add(operations.create_interface, "create a bridge, bond or VLAN", "bond0 --ports eno1,eno2")
    add(operations.set_interface, "change an interface", "vmbr0 --ports bond0 --vlan-aware")
    add(operations.delete_interface, "delete an interface", "vmbr0.30")
    parser = add(operations.apply_changes, "try the pending changes")
    parser.add_argument("--yes", action="store_true", help="do not ask before applying them")
    add_no_wait_option(parser)
    set_handler(parser, apply_changes)
    add(operations.confirm_changes, "keep the applied changes", report="Kept the changes.")
    add(operations.revert_changes, "discard the changes", report="Discarded the changes.")
    add(operations.expire_changes, INTERNAL)


def _add_change(
    actions: Subcommands,
    operation: Operation[Any, Plan],
    summary: str,
    example: str = "",
    report: str = "",
) -> argparse.ArgumentParser:
    verb, request = operation.name.rpartition(".")[2], operation.request_type
    line = f"{COMMAND} {verb} {example}".rstrip()
    parser = add_command(actions, verb, summary, str(operation.function.__doc__), line)
    if is_staged := issubclass(request, operations.InterfaceRequest):
        parser.add_argument("name", metavar="NAME", help="name of the interface")
    add_request_options(parser, request)
    add_node_option(parser)
    if issubclass(request, ChangeRequest):
        add_dry_run_option(parser)
    set_handler(
        parser,
        lambda options: call_change(options, operation, read_request(request, options)),
        report=_describe_pending if is_staged else report,
    )
    return parser


def _format_command(options: argparse.Namespace, verb: str) -> str:
    return f"{COMMAND} {verb}" + (f" --node {options.target_node}" if options.target_node else "")


def _describe_pending(options: argparse.Namespace) -> str:
    return f"The change is pending until: {_format_command(options, 'apply')}"


def _describe_trial(options: argparse.Namespace, seconds: int) -> str:
    command = _format_command(options, "confirm")
    return f"The node reverts the change after {seconds} seconds unless you run: {command}"


def list_interfaces(options: argparse.Namespace) -> int:
    """Print the interfaces, and their pending changes."""
    network = call_operation(options, operations.read_network, Request())
    if options.json:
        return print_json(network)
    rows = ((name, *_format_cells(each)) for name, each in network.interfaces.items())
    print_table("NAME,KIND,ON,ADDRESSES,GATEWAYS,MTU", rows)
    if network.changed:
        seconds = network.confirm_within
        state = _describe_trial(options, seconds) if seconds else _describe_pending(options)
        sys.stdout.flush()
        print("", *network.difference, state, sep="\n", file=sys.stderr)
    return 0


def _format_cells(each: Interface) -> tuple[object, ...]:
    detail = each.mode or each.vlan or (each.vlan_aware and "VLAN-aware")
    lists = (each.lower, (*(each.addresses or ()), *(["dhcp"] if each.dhcp else ())), each.gateways)
    kind = f"{each.kind} ({detail})" if detail else each.kind
    return kind, *(",".join(words or ()) for words in lists), each.mtu


def show_interface(options: argparse.Namespace) -> int:
    """Print an interface's settings."""
    interfaces = call_operation(options, operations.read_network, Request()).interfaces
    return print_entry(options, "interface", {name: x.values for name, x in interfaces.items()})


def apply_changes(options: argparse.Namespace) -> int:
    """Show the pending changes, and apply them."""
    network = call_operation(options, operations.read_network, Request())
    request = read_request(operations.ApplyRequest, options, digest=network.digest)
    if not network.changed:
        print("There are no pending changes.", file=sys.stderr)
        return 0
    call_change(options, operations.apply_changes, request.model_copy(update={"dry_run": True}))
    if request.dry_run:
        return 0
    # This comes first, because the change may end the session.
    if not request.unattended:
        print(_describe_trial(options, request.timeout), flush=True)
    ask_for_confirmation(options, "Apply the change?")
    call_change(options, operations.apply_changes, request)
    print("Kept the change." if request.unattended else "Applied the change. Confirm it now.")
    return 0
