"""`slipway node`: one node's network, BMC and power."""

from __future__ import annotations

from agent.commands import node_network, node_power
from agent.commands.parsers import Subcommands, add_command_group


def add_parser(commands: Subcommands) -> None:
    """Add `node` to the command line."""
    groups = add_command_group(
        commands,
        "node",
        "change a node's network, or control its power",
        "Change a node's network, or control its power through its BMC.",
        "slipway node network list --node node2",
    )
    node_network.add_commands(groups)
    node_power.add_commands(groups)
