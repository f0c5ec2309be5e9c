"""The commands for a container's NICs."""

from __future__ import annotations

import argparse

from agent.commands.calls import call_change
from agent.commands.container.common import add_container_command, read_details, select_container
from agent.commands.output import (
    add_list_command,
    print_json,
    print_table,
)
from agent.commands.parsers import Subcommands, add_command_group
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_terminal import set_handler
from agent.guests.container import nics


def add_parsers(container_actions: Subcommands) -> None:
    """Add `nic`."""
    actions = add_command_group(
        container_actions,
        "nic",
        "manage a container's NICs",
        "Add, change and remove the NICs of a container. Except for a change of bridge, VLAN, rate "
        "or MAC address, this replaces /etc/network/interfaces in the container.",
        "slipway container nic set web net0 --rate 100",
    )
    parser = add_list_command(actions, "the NICs of a container", list_nics, "web")
    parser.add_argument("name", metavar="NAME", help="name of the container")

    description = "Add a NIC. A running container gets it at its next start."
    parser = add_container_command(
        actions, "add", "add a NIC", description, "nic add web --vlan 20"
    )
    add_request_options(parser, nics.AddNicRequest)
    set_handler(parser, add_nic, report="Added a NIC to container {name}.")

    description = (
        "Change a NIC. Bridge, VLAN and rate apply at once, and addresses at the next start."
    )
    example = "nic set web net0 --bridge vmbr1"
    parser = add_container_command(actions, "set", "change a NIC", description, example)
    parser.add_argument("nic", metavar="NIC", help="such as net0")
    add_request_options(parser, nics.SetNicRequest)
    set_handler(parser, change_nic, report="Changed {nic} of container {name}.")

    description = "Remove a NIC. A running container keeps it until it stops."
    parser = add_container_command(
        actions, "remove", "remove a NIC", description, "nic remove web net1"
    )
    parser.add_argument("nic", metavar="NIC", help="such as net1")
    set_handler(parser, remove_nic, report="Removed {nic} from container {name}.")


def list_nics(options: argparse.Namespace) -> int:
    """Print the NICs."""
    found = read_details(options).nics
    rows = (
        (x.id, x.mac, x.bridge, x.vlan, ",".join(x.addresses) or "dhcp", x.trunks, x.guard)
        for x in found
    )
    headings = "NIC,MAC,BRIDGE,VLAN,IP,TRUNKS,GUARD"
    return print_json(found) if options.json else print_table(headings, rows)


def add_nic(options: argparse.Namespace) -> int:
    """Add a NIC."""
    request = read_request(nics.AddNicRequest, options)
    return call_change(options, nics.add_nic, request)


def change_nic(options: argparse.Namespace) -> int:
    """Change a NIC."""
    request = read_request(nics.SetNicRequest, options, nic=options.nic)
    return call_change(options, nics.change_nic, request)


def remove_nic(options: argparse.Namespace) -> int:
    """Remove a NIC."""
    request = nics.NicRequest(**select_container(options), nic=options.nic)
    return call_change(options, nics.remove_nic, request)
