"""The arguments that several container commands have."""

from __future__ import annotations

import argparse
from typing import Any

from agent.commands.guest_options import split_list
from agent.commands.parsers import Subcommands, add_dry_run_option
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption, split_commas


def add_container_command(
    actions: Subcommands, name: str, summary: str, description: str, *examples: str
) -> argparse.ArgumentParser:
    """Add a command that changes a container. The examples follow `slipway container`."""
    lines = (f"slipway container {example}" for example in examples)
    parser = add_command(actions, name, summary, description, *lines)
    parser.add_argument("name", metavar="NAME", help="name of the container")
    add_dry_run_option(parser)
    return parser


def select_container(options: argparse.Namespace) -> dict[str, Any]:
    """Return the values of those arguments, for a request."""
    return {"name": options.name, "dry_run": options.explain}


def add_dns_options(parser: argparse.ArgumentParser) -> None:
    """Add the options for the fields of DnsRequest."""
    add = parser.add_argument_group("DNS").add_argument
    text = "DNS servers; an empty value selects those of DHCP or of the node"
    add("--nameservers", action=ListOption, type=split_list, metavar="ADDRESS,...", help=text)
    add(
        "--search-domains",
        action=ListOption,
        type=split_list,
        metavar="DOMAIN,...",
        help="DNS search domains",
    )


def select_dns(options: argparse.Namespace) -> dict[str, Any]:
    """Return the values of those options, for a request."""
    return {name: getattr(options, name, None) for name in ("nameservers", "search_domains")}


def add_nic_options(parser: argparse.ArgumentParser, default: str) -> None:
    """Add the settings of a NIC. `default` describes the bridge that it has without --bridge."""
    group = parser.add_argument_group("network")
    group.add_argument("--bridge", metavar="BRIDGE", help=f"bridge for the NIC; default: {default}")
    group.add_argument("--vlan", type=int, metavar="ID", help="VLAN tag; 0 means none")
    group.add_argument(
        "--rate", type=int, metavar="MBIT", help="limit in Mbit/s for each direction; 0 means none"
    )
    group.add_argument("--mac", metavar="ADDRESS", help="MAC address")
    group.add_argument("--mtu", type=int, metavar="BYTES", help="MTU; 0 means that of the bridge")
    group.add_argument("--interface", metavar="NAME", help="the NIC's name in the container")
    group.add_argument(
        "--ip",
        action=ListOption,
        type=split_commas,
        default=[],
        metavar="ADDRESS",
        help="static IP address with prefix length, once each for IPv4 and IPv6, or dhcp, which a "
        "new NIC uses by default",
    )
    group.add_argument(
        "--gateway",
        action=ListOption,
        type=split_commas,
        default=[],
        metavar="ADDRESS",
        help="default gateway, once each for IPv4 and IPv6",
    )


def select_nic(options: argparse.Namespace) -> dict[str, Any]:
    """Return the values of those options, for a request."""
    names = {"addresses": "ip", "gateways": "gateway"} | {
        x: x for x in ("bridge", "vlan", "rate", "mac", "mtu", "interface")
    }
    return {
        field: value
        for field, x in names.items()
        if (value := getattr(options, x, None)) is not None
    }
