"""`slipway vm`. Each module of this package adds some of its subcommands."""

from __future__ import annotations

from agent.commands.parsers import Subcommands, add_command_group
from agent.commands.vm import copies, disks, lifecycle, nics, power, show, snapshots


def add_parser(commands: Subcommands) -> None:
    """Add `vm` to the command line."""
    actions = add_command_group(
        commands,
        "vm",
        "manage VMs",
        "Create and manage the VMs of any node, including those made with Cockpit or virsh.",
        "slipway vm create web --image debian/13 --ssh-key ~/.ssh/id_ed25519.pub --ip dhcp",
    )
    lifecycle.add_parsers(actions)
    show.add_parsers(actions)
    power.add_parsers(actions)
    nics.add_parsers(actions)
    disks.add_parsers(actions)
    snapshots.add_parsers(actions)
    copies.add_parsers(actions)
