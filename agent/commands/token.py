"""`slipway token`: the tokens with which other nodes join this cluster."""

from __future__ import annotations

import argparse
import datetime
import time

from agent.cluster import join_tokens
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.commands.parsers import Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration

DEFAULT_LIFETIME = datetime.timedelta(hours=2)


def add_parser(commands: Subcommands) -> None:
    """Add `token` to the command line."""
    actions = add_command_group(
        commands,
        "token",
        "manage join tokens",
        "Manage the tokens with which other nodes join this cluster.",
        "slipway token create --node node2",
    )
    parser = add_command(
        actions,
        "create",
        "create a join token",
        "Create a join token and print it. The token is a secret, and is valid for one node.",
        "slipway token create --node node2 --ttl 1d",
    )
    parser.add_argument("--node", metavar="NAME", help="only a node with this name may use it")
    parser.add_argument(
        "--ttl", type=parse_duration, default=DEFAULT_LIFETIME, help="lifetime; default: 2h"
    )
    parser.add_argument(
        "--replace",
        action="store_true",
        help="the node replaces an offline member of the same name",
    )
    set_handler(
        parser, create_token, report="Created a join token. On the new node, run: slipway join"
    )

    parser = add_command(
        actions,
        "list",
        "list the join tokens",
        "List the join tokens with their expiry and state, without their secrets.",
        "slipway token list",
    )
    set_handler(parser, show_tokens)

    parser = add_command(
        actions,
        "revoke",
        "revoke a join token",
        "Revoke a join token, so that no node can join with it.",
        "slipway token revoke 0123456789abcdef",
    )
    parser.add_argument("id", metavar="ID", help="ID of the token, from `slipway token list`")
    set_handler(parser, revoke_token, report="Revoked join token {id}.")


def create_token(options: argparse.Namespace) -> int:
    """Create a join token and print it."""
    seconds = options.ttl.total_seconds()
    token = join_tokens.create_token(
        ClusterStateDir(), Cib(), Pcsd(), seconds, options.node, replace=options.replace
    )
    print(token.encode())
    return 0


def show_tokens(_options: argparse.Namespace) -> int:
    """Print a table of the tokens."""
    print(f"{'ID':16}  {'NODE':20}  {'EXPIRES (UTC)':16}  STATE")
    for row in join_tokens.list_tokens(Cib()):
        expires = time.strftime("%Y-%m-%d %H:%M", time.gmtime(row.expires))
        state = row.state + (", replaces" if row.replace else "")
        print(f"{row.id:16}  {row.node:20}  {expires:16}  {state}")
    return 0


def revoke_token(options: argparse.Namespace) -> int:
    """Revoke a join token."""
    cluster = corosync_conf.read_corosync_conf()
    join_tokens.revoke_token(
        Cib(), options.id, [node.name for node in cluster.nodes] if cluster else ()
    )
    return 0
