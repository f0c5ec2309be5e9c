"""`slipway ovs`: the node's Open vSwitch bridges, bonds and VLANs."""

from __future__ import annotations

import argparse
from pathlib import Path

from agent.commands.calls import add_node_option, call_change, call_operation
from agent.commands.input_files import read_text_file
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_dry_run_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.node.ovs import operations


def add_parser(commands: Subcommands) -> None:
    """Add `ovs` to the command line."""
    actions = add_command_group(
        commands,
        "ovs",
        "configure Open vSwitch bridges, bonds and VLANs",
        "Show and change the Open vSwitch bridges, bonds and VLANs of a node.",
        "slipway ovs show",
    )
    parser = add_command(
        actions,
        "show",
        "print the node's settings",
        "Print the node's Open vSwitch settings as TOML, in the form that `apply` reads.",
        "slipway ovs show --node node2",
    )
    add_node_option(parser)
    set_handler(parser, show_settings)
    parser = add_command(
        actions,
        "apply",
        "replace the node's settings",
        "Replace the node's Open vSwitch settings, now and for every boot. Bridges, bonds and "
        "VLANs that the file no longer lists are deleted. Guests keep their ports.",
        "slipway ovs apply ovs.toml",
    )
    parser.add_argument("file", metavar="FILE", type=Path, help="TOML file with all settings")
    add_node_option(parser)
    add_dry_run_option(parser)
    set_handler(parser, apply_settings, report="Applied the Open vSwitch settings of {file}.")
    parser = add_command(
        actions,
        "start",
        INTERNAL,
        "Apply the stored settings. slipway-ovs.service runs this at boot.",
        "slipway ovs start",
    )
    set_handler(parser, start_switch)


def show_settings(options: argparse.Namespace) -> int:
    """Print the settings."""
    print(call_operation(options, operations.read_settings, Request()), end="")
    return 0


def apply_settings(options: argparse.Namespace) -> int:
    """Replace the settings with those of a file."""
    text = read_text_file(options.file)
    request = operations.ApplyRequest(text=text, source=str(options.file), dry_run=options.explain)
    return call_change(options, operations.apply_settings, request)


def start_switch(options: argparse.Namespace) -> int:
    """Apply the stored settings."""
    call_operation(options, operations.start_switch, Request())
    return 0
