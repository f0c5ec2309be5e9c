"""`slipway kit`: create the [cluster] tables of a new cluster's nodes, offline."""

from __future__ import annotations

import argparse
import datetime
import re
import sys
from collections import Counter
from pathlib import Path

from agent.cluster import kit, kit_tables
from agent.cluster.kit_files import write_kit
from agent.commands.parsers import Subcommands
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption, split_commas
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration
from agent.core.errors import SlipwayError
from agent.core.field_types import CLUSTER_NAME


def add_parser(commands: Subcommands) -> None:
    """Add `kit` to the command line."""
    parser = add_command(
        commands,
        "kit",
        "create the kit from which new nodes form a cluster",
        "Create a cluster's kit, and print the [cluster] table for each node's answer file. With "
        "--addresses, the kit lists all members, and the cluster forms once a majority have "
        "booted. Otherwise the first node creates the cluster, and the others join with tokens. "
        "The tables are secret. This works on any host, without root or a network.",
        "slipway kit lab --nodes node1,node2,node3 --addresses 192.0.2.11,192.0.2.12,192.0.2.13 "
        "--ha --output kit",
    )
    parser.add_argument("name", metavar="NAME", help="name of the cluster")
    parser.add_argument(
        "--nodes",
        required=True,
        action=ListOption,
        type=_words,
        help="comma-separated node names",
    )
    parser.add_argument(
        "--addresses",
        type=_words,
        action="append",
        default=[],
        help="their IP addresses, in the same order; repeat the option for each further cluster "
        "link; without it, DNS must resolve the names",
    )
    parser.add_argument(
        "--join-tokens",
        action="store_true",
        help="let the first node create the cluster and the others join, even with --addresses",
    )
    parser.add_argument(
        "--ha", action="store_true", help="enable fencing from the start, which failover needs"
    )
    parser.add_argument(
        "--ttl",
        type=parse_duration,
        default=kit.LIFETIME,
        help="lifetime of the kit; default: 7d",
    )
    parser.add_argument(
        "--output",
        type=Path,
        metavar="FOLDER",
        help="write NODE.toml files there instead; existing files are never overwritten",
    )
    set_handler(parser, create_answer_cluster_sections)


def create_answer_cluster_sections(options: argparse.Namespace) -> int:
    """Create a kit and print it, or write it into a directory."""
    if not re.fullmatch(CLUSTER_NAME, options.name):
        raise SlipwayError(
            f'"{options.name}" is not a valid cluster name',
            hint="use letters, digits and hyphens, at most 15",
        )
    now = datetime.datetime.now(datetime.UTC)
    nodes = _assign_addresses(options.nodes, options.addresses)
    reason = kit_tables.find_reason_for_join_tokens(nodes)
    if options.join_tokens:
        reason = "--join-tokens is given"
    tables = kit_tables.create_kit_tables(
        options.name, nodes, now, options.ttl, ha=options.ha, join_tokens=bool(reason)
    )
    if options.output:
        files = {options.output / f"{node}.toml": table for node, table in tables.items()}
        write_kit(options.output, files)
        print(*files, sep="\n")
    else:
        for node, table in tables.items():
            print(f"# {node}\n{table}")
    print(f"note: {kit_tables.describe_kit(options.name, nodes, reason)}", file=sys.stderr)
    if len(tables) > 1 and not options.addresses:
        print(
            f"warning: the other nodes join only if their DNS resolves {options.nodes[0]}; a kit "
            "created with --addresses needs no DNS",
            file=sys.stderr,
        )
    return 0


def _assign_addresses(
    nodes: tuple[str, ...], links: list[tuple[str, ...]]
) -> kit_tables.NodeAddresses:
    if repeated := [node for node, count in Counter(nodes).items() if count > 1]:
        raise SlipwayError(f"--nodes lists {repeated[0]} more than once")
    for addresses in links:
        if len(addresses) != len(nodes):
            raise SlipwayError(
                f"{len(nodes)} nodes and {len(addresses)} addresses do not match",
                hint="give one address for each node, in the same order and separated by commas; "
                "each further --addresses is another cluster link",
            )
    return {node: [link[index] for link in links] for index, node in enumerate(nodes)}


def _words(text: str) -> tuple[str, ...]:
    return tuple(split_commas(text))
