"""`slipway network`: VLAN and NAT networks for guests."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator
from typing import Any

from agent.commands.calls import add_node_option, call_change, call_operation
from agent.commands.output import (
    add_show_command,
    print_entry,
)
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import is_terminal, set_handler
from agent.core.operation import Request
from agent.guests.networking import DEFAULT_BRIDGE
from agent.network.guest_networks import operations
from agent.network.guest_networks.model import GuestNetwork

ADD_EXAMPLES = (
    "slipway network create dmz --vlan 20",
    "slipway network create lab --nat 10.10.0.1/24",
)


def add_parser(commands: Subcommands) -> None:
    """Add `network` to the command line."""
    actions = add_command_group(
        commands,
        "network",
        "manage VLAN and NAT networks for guests",
        "Define guest networks once for all nodes. Each is a bridge of its name, to which VMs and "
        "containers connect with --bridge NAME.",
        *ADD_EXAMPLES,
    )
    description = "List the guest networks with their forwarded ports and reservations."
    parser = add_command(
        actions, "list", "list the guest networks", description, "slipway network list"
    )
    add_json_option(parser)
    set_handler(parser, show_networks)
    add_show_command(actions, "a guest network", show_network, "lab")

    description = (
        f"Create a VLAN, by default on {DEFAULT_BRIDGE}, or a NAT network with DHCP and DNS."
    )
    parser = _add_change(actions, "create", "create a guest network", description, *ADD_EXAMPLES)
    _add_settings(parser, is_new=True)
    set_handler(parser, add_network, report="Added network {name}.")

    description = "Change a guest network. Its guests stay connected."
    example = "slipway network set dmz --nodes node1,node2"
    parser = _add_change(actions, "set", "change a guest network", description, example)
    _add_settings(parser, is_new=False)
    set_handler(parser, change_network, report="Changed network {name}.")

    description = "Delete a guest network that no guest uses."
    example = "slipway network delete lab"
    parser = _add_change(actions, "delete", "delete a guest network", description, example)
    set_handler(parser, remove_network, report="Removed network {name}.")

    _add_forwards(actions)
    _add_reservations(actions)
    parser = add_command(
        actions,
        "apply",
        "repair a node's guest networks",
        "Create what is missing of a node's guest networks, as the node does at boot.",
        "slipway network apply",
    )
    add_node_option(parser)
    set_handler(parser, apply_networks, report="The guest networks are up to date.")


def _add_change(actions: Subcommands, verb: str, *texts: str) -> argparse.ArgumentParser:
    parser = add_command(actions, verb, *texts)
    parser.add_argument("name", metavar="NAME", help="name of the network")
    add_dry_run_option(parser)
    return parser


def _add_settings(parser: argparse.ArgumentParser, *, is_new: bool) -> None:
    add_request_options(parser, operations.SettingsRequest, exclusive=("vlan", "nat"))
    parser._mutually_exclusive_groups[0].required = is_new


def _add_forwards(actions: Subcommands) -> None:
    example = "slipway network forward add lab 8080 10.10.0.10:80"
    description = "Forward a port of the nodes' addresses to a guest in a NAT network."
    verbs = add_command_group(actions, "forward", "manage forwarded ports", description, example)
    add = _add_change(verbs, "add", "forward a port to a guest", description, example)
    description = "Stop forwarding a port. Established connections continue."
    example = "slipway network forward remove lab 8080"
    remove = _add_change(verbs, "remove", "stop forwarding a port", description, example)
    for parser in (add, remove):
        parser.add_argument("port", type=int, metavar="PORT", help="port of the nodes")
        parser.add_argument(
            "--protocol", choices=("tcp", "udp"), default="tcp", help="protocol; default: tcp"
        )
    add.add_argument("to", metavar="ADDRESS:PORT", help="address and port of the guest")
    set_handler(add, add_forward, report="Forwarded port {port}/{protocol} to {to}.")
    set_handler(remove, remove_forward, report="Stopped forwarding port {port}/{protocol}.")


def _add_reservations(actions: Subcommands) -> None:
    example = "slipway network reservation add lab 52:54:00:12:34:56 10.10.0.10"
    description = "Let DHCP give a guest's NIC in a NAT network the same address on every node."
    verbs = add_command_group(
        actions, "reservation", "manage DHCP reservations", description, example
    )
    add = _add_change(verbs, "add", "reserve an address", description, example)
    description = "Remove a DHCP reservation."
    example = "slipway network reservation remove lab 52:54:00:12:34:56"
    remove = _add_change(verbs, "remove", "remove a reservation", description, example)
    for parser in (add, remove):
        parser.add_argument("mac", metavar="MAC", help="MAC address of the guest's NIC")
    add.add_argument("address", metavar="ADDRESS", help="IPv4 address for the NIC")
    set_handler(add, add_reservation, report="Reserved {address} for {mac}.")
    set_handler(remove, remove_reservation, report="Removed the reservation for {mac}.")


def _select(options: argparse.Namespace, *keys: str) -> dict[str, Any]:
    return {key: getattr(options, key) for key in ("name", *keys)} | {"dry_run": options.explain}


def add_network(options: argparse.Namespace) -> int:
    """Add a guest network."""
    bridge = options.bridge or (None if options.vlan is None else DEFAULT_BRIDGE)
    request = read_request(operations.SettingsRequest, options, bridge=bridge)
    return call_change(options, operations.add_network, request)


def change_network(options: argparse.Namespace) -> int:
    """Change a guest network."""
    request = read_request(operations.SettingsRequest, options)
    return call_change(options, operations.change_network, request)


def remove_network(options: argparse.Namespace) -> int:
    """Remove a guest network."""
    request = operations.NetworkRequest(**_select(options))
    return call_change(options, operations.remove_network, request)


def add_forward(options: argparse.Namespace) -> int:
    """Forward a port."""
    request = operations.ForwardRequest(**_select(options, "port", "protocol", "to"))
    return call_change(options, operations.add_forward, request)


def remove_forward(options: argparse.Namespace) -> int:
    """Stop forwarding a port."""
    request = operations.PortRequest(**_select(options, "port", "protocol"))
    return call_change(options, operations.remove_forward, request)


def add_reservation(options: argparse.Namespace) -> int:
    """Reserve an address."""
    request = operations.ReservationRequest(**_select(options, "mac", "address"))
    return call_change(options, operations.add_reservation, request)


def remove_reservation(options: argparse.Namespace) -> int:
    """Remove a reservation."""
    request = operations.MacRequest(**_select(options, "mac"))
    return call_change(options, operations.remove_reservation, request)


def apply_networks(options: argparse.Namespace) -> int:
    """Create or repair a node's guest networks."""
    return call_change(options, operations.apply_local_networks, Request())


def show_networks(options: argparse.Namespace) -> int:
    """Print the guest networks."""
    listing = call_operation(options, operations.list_networks, Request())
    if options.json:
        print(listing.model_dump_json(indent=2))
    else:
        lines = [line for each in listing.networks.items() for line in _format_network(*each)]
        if is_terminal(sys.stdout):
            print(f"{'NAME':15}  {'KIND':28}  NODES")
        print("\n".join(lines) or "no guest networks")
    return 0


def show_network(options: argparse.Namespace) -> int:
    """Print a guest network."""
    listing = call_operation(options, operations.list_networks, Request())
    return print_entry(options, "guest network", listing.networks)


def _format_network(name: str, network: GuestNetwork) -> Iterator[str]:
    if network.nat:
        kind = f"NAT {network.nat}{', DHCP' if network.dhcp else ''}"
    else:
        kind = f"VLAN {network.vlan} on {network.bridge}"
    yield f"{name:15}  {kind:28}  {', '.join(network.nodes) or 'all nodes'}"
    yield from (f"  forwards {each.source} to {each.to}" for each in network.forwards)
    yield from (f"  reserves {address} for {mac}" for mac, address in network.reservations.items())
