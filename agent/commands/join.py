"""`slipway join`: join this node to a cluster."""

from __future__ import annotations

import argparse
import getpass
import sys
import time
from collections.abc import Callable

from agent.cluster import join, local_daemons
from agent.cluster.network import links
from agent.cluster.trust.token import JoinToken
from agent.commands.parsers import Subcommands
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError, TransientError
from agent.core.wait import Backoff, retry_with_backoff
from agent.guests.definitions import name_conflicts
from agent.node import config
from agent.node.systemd import Systemd

# Backoff between attempts: 1, 2, 4 … 30 seconds, each with up to 50 % jitter either way.
INITIAL_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS = 1.0, 30.0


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
        action="append",
        metavar="LINK",
        help="this node's IP address, network or interface for a Corosync link, once per link; "
        "default: the links in the node's configuration, or the management interface",
    )
    parser.set_defaults(takes_secret=True)
    set_handler(parser, run_join)


def run_join(options: argparse.Namespace) -> int:
    """Join a cluster, printing each step before it runs."""
    if (name := join.joined_node_name()) and local_daemons.is_cluster_configured():
        raise SlipwayError(f"this node is a member of a cluster already, as {name}")
    request = _request(options)
    systemd = Systemd()
    retry_until_done(
        lambda: join.join(
            request, systemd, say=_print_progress, guests=name_conflicts.read_local_identities()
        )
    )
    _print_progress(f"{request.node} is a member of the cluster")
    return 0


def retry_until_done(
    attempt: Callable[[], None], pause: Callable[[float], None] = time.sleep
) -> None:
    """Repeat `attempt` with exponential backoff while it raises Retry. Other errors propagate."""

    def retrying(error: TransientError, seconds: float) -> None:
        _print_progress(f"{error.message}; retrying in {seconds:.0f} s")

    retry_with_backoff(
        attempt,
        TransientError,
        retrying,
        Backoff(INITIAL_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS, sleep=pause),
    )


def _request(options: argparse.Namespace) -> join.JoinRequest:
    """Return the request for the given token, or that of an interrupted join."""
    interrupted = join.read_pending_join()
    word = options.token or _read_token(needed=interrupted is None)
    if interrupted and not word.strip():
        return interrupted
    token = JoinToken.decode(word)
    if interrupted and interrupted.token == token:
        return interrupted
    settings = config.load()
    link_specs = options.link or settings.cluster.links or (settings.management_interface,)
    own = links.resolve_link_addresses(
        link_specs, links.read_local_addresses(), settings.cluster.ipv4_links
    )
    return join.JoinRequest(token=token, node=settings.name, links=own)


def _read_token(*, needed: bool) -> str:
    if not sys.stdin.isatty():
        return sys.stdin.readline()
    return getpass.getpass("Join token (not shown): ") if needed else ""


def _print_progress(text: str) -> None:
    print(f"slipway join: {text}", flush=True)
