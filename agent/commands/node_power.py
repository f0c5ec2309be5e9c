"""`slipway node bmc`, `power` and `locate`."""

from __future__ import annotations

import argparse
from typing import Any

from agent.bmc import operations
from agent.commands.calls import call_change, call_operation
from agent.commands.output import (
    add_list_command,
    add_show_command,
    print_entry,
    print_json,
    print_table,
)
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import ChangeRequest, Operation, Request

SETTINGS = "--url https://192.0.2.102 --username slipway --password-file bmc.secret"


def add_commands(groups: Subcommands) -> None:
    """Add the commands below `node`."""
    actions = add_command_group(
        groups,
        "bmc",
        "configure the BMCs that fence the nodes",
        "Configure the nodes' BMCs, which fence them and control their power.",
        f"slipway node bmc set node2 {SETTINGS}",
    )
    add_list_command(actions, "the nodes' BMCs", list_bmcs)
    add_show_command(actions, "a node's BMC", show_bmc, "node2")
    _add(
        actions,
        operations.set_bmc,
        "add or change a node's BMC",
        "Verified the BMC of {name}.",
        SETTINGS,
    )
    _add(actions, operations.delete_bmc, "forget a node's BMC", "Deleted the BMC of {name}.")
    actions = add_command_group(
        groups,
        "power",
        "power a node on or off, or reset it",
        "Control a node's power through its BMC.",
        "slipway node power status node2",
    )
    parser = _add(actions, operations.read_power, "show a node's power state")
    add_json_option(parser)
    set_handler(parser, show_power)
    _add(actions, operations.power_on, "power a node on", "{name} is on.")
    _add(actions, operations.power_off, "cut a node's power", "{name} is off.")
    _add(actions, operations.reset_node, "reset a node", "Reset {name}.")
    _add(
        groups,
        operations.set_locator,
        "switch a node's locator light",
        "Switched the light of {name}.",
    )


def _add(
    actions: Subcommands,
    operation: Operation[Any, Any],
    summary: str,
    report: str = "",
    example: str = "",
) -> argparse.ArgumentParser:
    words, request = operation.name.split("."), operation.request_type
    line = " ".join(("slipway", *words, "node2", example)).rstrip()
    parser = add_command(actions, words[-1], summary, str(operation.function.__doc__), line)
    parser.add_argument("name", metavar="NODE", help="name of the node")
    add_request_options(parser, request)
    if issubclass(request, ChangeRequest):
        add_dry_run_option(parser)
    set_handler(
        parser,
        lambda options: call_change(options, operation, read_request(request, options)),
        report=report,
    )
    return parser


def list_bmcs(options: argparse.Namespace) -> int:
    """Print the nodes' BMCs."""
    bmcs = call_operation(options, operations.list_bmcs, Request())
    if options.json:
        return print_json(bmcs)
    return print_table("NODE,URL,USERNAME", ((x, y.url, y.username) for x, y in bmcs.items()))


def show_bmc(options: argparse.Namespace) -> int:
    """Print the settings of a node's BMC."""
    bmcs = call_operation(options, operations.list_bmcs, Request())
    return print_entry(options, "BMC of", bmcs)


def show_power(options: argparse.Namespace) -> int:
    """Print what a node's BMC reports."""
    request = read_request(operations.NodeRequest, options)
    status = call_operation(options, operations.read_power, request)
    return print_entry(options, "node", {options.name: status})
