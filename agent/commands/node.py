"""`slipway node`: one node's network, BMC, power and guests."""

from __future__ import annotations

import argparse
from typing import Any

from agent.commands import node_network, node_power
from agent.commands.calls import add_no_wait_option, add_node_option, call_change
from agent.commands.parsers import Subcommands, add_command_group, add_dry_run_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Operation
from agent.guests import node_power as orderly


def add_parser(commands: Subcommands) -> None:
    """Add `node` to the command line."""
    groups = add_command_group(
        commands,
        "node",
        "change a node's network, or control its power",
        "Change a node's network, reboot it, stop its guests, or control it through its BMC.",
        "slipway node network list --node node2",
    )
    node_network.add_commands(groups)
    node_power.add_commands(groups)
    parser = _add(groups, orderly.reboot_node, "reboot a node")
    set_handler(parser, reboot_node, question="Reboot the node?")
    parser = _add(groups, orderly.shut_down_node, "shut a node down")
    set_handler(parser, shut_down_node, question="Shut the node down?")
    set_handler(_add(groups, orderly.start_guests, "start a node's guests"), start_guests)
    parser = _add(groups, orderly.stop_guests, "shut down a node's guests")
    set_handler(parser, stop_guests, question="Shut down the node's guests?")
    parser = _add(groups, orderly.hibernate_guests, "hibernate a node's VMs")
    set_handler(parser, hibernate_guests, question="Hibernate the node's VMs?")


def _add(
    groups: Subcommands, operation: Operation[Any, Any], summary: str
) -> argparse.ArgumentParser:
    verb = operation.name.removeprefix("node.")
    example = f"slipway node {verb} --node node2"
    parser = add_command(groups, verb, summary, str(operation.function.__doc__), example)
    add_request_options(parser, operation.request_type)
    add_node_option(parser)
    add_dry_run_option(parser)
    if operation.task:
        add_no_wait_option(parser)
    return parser


def _call(options: argparse.Namespace, operation: Operation[Any, Any]) -> int:
    return call_change(options, operation, read_request(operation.request_type, options))


def reboot_node(options: argparse.Namespace) -> int:
    """Reboot a node."""
    return _call(options, orderly.reboot_node)


def shut_down_node(options: argparse.Namespace) -> int:
    """Shut a node down."""
    return _call(options, orderly.shut_down_node)


def start_guests(options: argparse.Namespace) -> int:
    """Start a node's guests."""
    return _call(options, orderly.start_guests)


def stop_guests(options: argparse.Namespace) -> int:
    """Shut down a node's guests."""
    return _call(options, orderly.stop_guests)


def hibernate_guests(options: argparse.Namespace) -> int:
    """Hibernate a node's VMs."""
    return _call(options, orderly.hibernate_guests)
