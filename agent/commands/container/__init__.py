"""`slipway container`: unprivileged containers."""

from __future__ import annotations

from agent.commands.container import creation, disks, nics, power, sessions, settings, snapshots
from agent.commands.parsers import Subcommands, add_command_group


def add_parser(commands: Subcommands) -> None:
    """Add `container` to the command line."""
    actions = add_command_group(
        commands,
        "container",
        "manage containers",
        "Create and manage unprivileged LXC containers.",
        "slipway container create web --template debian/13/amd64",
    )
    for module in (creation, settings, power, sessions, snapshots, disks, nics):
        module.add_parsers(actions)
