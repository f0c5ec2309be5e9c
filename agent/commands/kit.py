"""`slipway kit`: create the CA and join tokens of a new cluster, offline."""

from __future__ import annotations

import argparse
import datetime
import re
import sys
from pathlib import Path

from agent.cluster import kit
from agent.cluster.kit_files import write_kit
from agent.commands.parsers import Subcommands
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration
from agent.core.errors import SlipwayError
from agent.core.field_types import CLUSTER_NAME


def add_parser(commands: Subcommands) -> None:
    """Add `kit` to the command line."""
    parser = add_command(
        commands,
        "kit",
        "create the CA and join tokens of a new cluster",
        "Create a cluster's certificate authority (CA) and one join token per node, and print the "
        "[cluster] table for each node's answer file. The tables are secret. This works on any "
        "host, without root or a network.",
        "slipway kit lab --nodes node1,node2,node3 --addresses 192.0.2.11,192.0.2.12,192.0.2.13 "
        "--ha --output kit",
    )
    parser.add_argument("name", metavar="NAME", help="name of the cluster")
    parser.add_argument(
        "--nodes",
        required=True,
        type=_words,
        help="comma-separated node names; the first node creates the cluster",
    )
    parser.add_argument(
        "--addresses",
        type=_words,
        default=(),
        help="their IP addresses, in the same order; without them, DNS must resolve the names",
    )
    parser.add_argument(
        "--ha", action="store_true", help="enable fencing from the start, which failover needs"
    )
    parser.add_argument(
        "--ttl",
        type=parse_duration,
        default=kit.LIFETIME,
        help="lifetime of the tokens; default: 7d",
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
    addresses = _pairs(options.nodes, options.addresses)
    tables = kit.create_answer_cluster_sections(
        options.name, options.nodes, addresses, now, options.ttl, ha=options.ha
    )
    if options.output:
        files = {options.output / f"{node}.toml": part.table() for node, part in tables.items()}
        write_kit(options.output, files)
        print(*files, sep="\n")
    else:
        for node, part in tables.items():
            print(f"# {node}\n{part.table()}")
    if len(tables) > 1 and not addresses:
        print(
            f"warning: the other nodes join only if their DNS resolves {options.nodes[0]}; a kit "
            "created with --addresses needs no DNS",
            file=sys.stderr,
        )
    return 0


def _pairs(nodes: tuple[str, ...], addresses: tuple[str, ...]) -> dict[str, str]:
    if addresses and len(addresses) != len(nodes):
        raise SlipwayError(
            f"{len(nodes)} nodes and {len(addresses)} addresses do not match",
            hint="give one address for each node, in the same order",
        )
    return dict(zip(nodes, addresses, strict=False))


def _words(text: str) -> tuple[str, ...]:
    return tuple(word.strip() for word in text.split(","))
