"""`slipway join`: join this node to a cluster."""

from __future__ import annotations

import argparse
import getpass
import sys

from agent.commands.calls import call_operation
from agent.commands.input_files import (
    read_input_line,
    read_text_file,
)
from agent.commands.parsers import Subcommands
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption, split_commas
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.lifecycle.membership import operations

# No whole token is as short.
MAX_WRAPPED_LINE = 132


def add_parser(commands: Subcommands) -> None:
    """Add `join` to the command line."""
    parser = add_command(
        commands,
        "join",
        "join this node to a cluster",
        "Join the cluster that issued a join token. Every local user can see a token on the "
        "command line; omit it to be prompted, or pass it on standard input. The command retries "
        "until it succeeds. After an interruption, run it again, or the agent resumes at the next "
        "boot.",
        "slipway join",
        "slipway join --link 198.51.100.0/24 < token.txt",
    )
    parser.add_argument(
        "token", metavar="TOKEN", nargs="?", help="join token from `slipway token create`"
    )
    parser.add_argument(
        "--link",
        action=ListOption,
        type=split_commas,
        metavar="LINK",
        help="this node's IP address, network or interface for a Corosync link, once per link; "
        "default: the links in the node's configuration, or the management interface",
    )
    parser.set_defaults(takes_secret=True)
    set_handler(parser, run_join)


def run_join(options: argparse.Namespace) -> int:
    """Join a cluster, printing each step before it runs."""
    is_resumable = call_operation(options, operations.check_join, Request())
    token = options.token or _read_token(needed=not is_resumable)
    request = operations.JoinClusterRequest(token=token, links=options.link or ())
    call_operation(options, operations.join_cluster, request)
    return 0


def _read_token(*, needed: bool) -> str:
    if not sys.stdin.isatty():
        token = read_input_line()
        # Mail programs and terminals wrap a token, which is JSON in base64.
        is_wrapped = token.startswith("eyJ") and len(token) <= MAX_WRAPPED_LINE
        return token + "".join(read_text_file("-").split()) if is_wrapped else token
    return getpass.getpass("Join token (not shown): ") if needed else ""
