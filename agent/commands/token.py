"""`slipway token`: the tokens with which other nodes join this cluster."""

from __future__ import annotations

import argparse
import datetime
import json
import time
from dataclasses import asdict

from agent.cluster import operations
from agent.commands.calls import call_operation
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration
from agent.core.operation import Request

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
    add_request_options(parser, operations.CreateTokenRequest)
    parser.add_argument(
        "--ttl", type=parse_duration, default=DEFAULT_LIFETIME, help="lifetime; default: 2h"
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
    add_json_option(parser)
    set_handler(parser, show_tokens)

    parser = add_command(
        actions,
        "delete",
        "revoke a join token",
        "Revoke a join token, so that no node can join with it.",
        "slipway token delete 0123456789abcdef",
    )
    parser.add_argument("id", metavar="ID", help="ID of the token, from `slipway token list`")
    set_handler(parser, revoke_token, report="Revoked join token {id}.")


def create_token(options: argparse.Namespace) -> int:
    """Create a join token and print it."""
    request = read_request(
        operations.CreateTokenRequest, options, seconds=options.ttl.total_seconds()
    )
    print(call_operation(options, operations.create_join_token, request))
    return 0


def show_tokens(_options: argparse.Namespace) -> int:
    """Print a table of the tokens."""
    tokens = call_operation(_options, operations.list_join_tokens, Request())
    if getattr(_options, "json", False):
        print(json.dumps(list(map(asdict, tokens)), indent=2))
        return 0
    print(f"{'ID':16}  {'NODE':20}  {'EXPIRES (UTC)':16}  STATE")
    for row in tokens:
        expires = time.strftime("%Y-%m-%d %H:%M", time.gmtime(row.expires))
        state = row.state + (", replaces" if row.replace else "")
        print(f"{row.id:16}  {row.node:20}  {expires:16}  {state}")
    return 0


def revoke_token(options: argparse.Namespace) -> int:
    """Revoke a join token."""
    request = operations.RevokeTokenRequest(id=options.id)
    call_operation(options, operations.revoke_join_token, request)
    return 0
