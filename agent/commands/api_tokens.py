"""`slipway api token`: the tokens with which programs use the REST API."""

from __future__ import annotations

import argparse
import json
import shlex
import time
from pathlib import Path
from typing import Any, get_args

from agent.api.authentication import operations
from agent.api.authentication.model import RoleName, Token
from agent.api.authentication.user_ids import format_user_id, parse_user_id
from agent.commands.calls import call_operation
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration
from agent.core.operation import Request


def add_token_commands(commands: Subcommands) -> None:
    """Add `token` to the actions of `slipway api`."""
    actions = add_command_group(
        commands,
        "token",
        "manage API tokens",
        "Manage the tokens with which programs use the REST API on all members.",
        "slipway api token create ansible --user root --role administrator",
    )
    parser = add_command(
        actions,
        "create",
        "create an API token",
        "Create an API token, and print it once as USER@pam!NAME=SECRET. The token has the rights "
        "of its user, but never more than its role.",
        "slipway api token create ansible --user root --role administrator",
        "slipway api token create metrics --user anna --ttl never --comment Prometheus",
    )
    _add_token_arguments(parser)
    parser.add_argument(
        "--role", choices=get_args(RoleName), default="viewer", help="highest role; default: viewer"
    )
    parser.add_argument(
        "--ttl",
        type=_parse_lifetime,
        default="365d",
        help="lifetime, such as 12h, 90d or never; default: 365d",
    )
    parser.add_argument("--comment", default="", metavar="TEXT", help="purpose of the token")
    add_json_option(parser)
    set_handler(
        parser, create_token, report="Created API token {name}. Its secret is not shown again."
    )

    parser = add_command(
        actions,
        "list",
        "list the API tokens",
        "List the API tokens with their role and expiry, without their secrets.",
        "slipway api token list",
    )
    add_json_option(parser)
    set_handler(parser, show_tokens)

    parser = add_command(
        actions,
        "delete",
        "revoke an API token",
        "Delete an API token on all members. Tasks that it has started keep running.",
        "slipway api token delete ansible --user root",
    )
    _add_token_arguments(parser)
    set_handler(parser, revoke_token, report="Revoked API token {name} of {user}.")

    parser = add_command(
        actions,
        "enable",
        "enable a disabled API token",
        "Make a token's secret work again. A token is disabled when it is restored, and when its "
        "account gets a new password, is locked, expires or is deleted.",
        "slipway api token enable ansible --user root",
    )
    _add_token_arguments(parser)
    set_handler(parser, enable_token, report="Enabled API token {name} of {user}.")

    parser = add_command(
        actions,
        "restore",
        "restore API tokens from a backup of the settings",
        "Add the API tokens of a lost cluster or node. They are disabled until you enable them. "
        "Tokens that exist or have expired are skipped.",
        "slipway api token restore found",
    )
    parser.add_argument(
        "folder", type=Path, metavar="FOLDER", help="directory with the decrypted settings"
    )
    set_handler(parser, restore_tokens)


def _add_token_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", help="name of the token")
    parser.add_argument(
        "--user",
        required=True,
        type=lambda text: parse_user_id(text) or text,
        help="account of the node or the directory to which the token belongs",
    )


def _parse_lifetime(text: str) -> int:
    return 0 if text == "never" else int(parse_duration(text).total_seconds())


def create_token(options: argparse.Namespace) -> int:
    """Create a token, and print it with its secret."""
    request = operations.CreateTokenRequest(
        user=options.user,
        name=options.name,
        role=options.role,
        expires=options.ttl and int(time.time()) + options.ttl,
        comment=options.comment,
    )
    made = call_operation(options, operations.create_api_token, request)
    shown = _describe(made.token) | {"disabled": "", "secret": made.secret}
    print(json.dumps(shown, indent=2) if options.json else f"{shown['id']}={made.secret}")
    return 0


def show_tokens(options: argparse.Namespace) -> int:
    """Print a table of the tokens."""
    tokens = call_operation(options, operations.list_api_tokens, Request())
    if options.json:
        print(json.dumps([_describe(each) for each in tokens], indent=2))
        return 0
    print(f"{'USER':16}  {'NAME':20}  {'ROLE':13}  {'EXPIRES (UTC)':16}  COMMENT")
    for each in tokens:
        expiry = _format_expiry(each)
        notes = f"{each.comment} {each.disabled and f'(disabled: {each.disabled})'}".strip()
        print(f"{each.user:16}  {each.name:20}  {each.role:13}  {expiry:16}  {notes}".rstrip())
    return 0


def revoke_token(options: argparse.Namespace) -> int:
    """Revoke a token."""
    request = operations.TokenRequest(user=options.user, name=options.name)
    call_operation(options, operations.revoke_api_token, request)
    return 0


def enable_token(options: argparse.Namespace) -> int:
    """Enable a token."""
    request = operations.TokenRequest(user=options.user, name=options.name)
    call_operation(options, operations.enable_api_token, request)
    return 0


def restore_tokens(options: argparse.Namespace) -> int:
    """Restore the tokens in a backup of the settings, and name each."""
    request = operations.RestoreTokensRequest(folder=options.folder.absolute())
    added = call_operation(options, operations.restore_api_tokens, request)
    lines = [
        f"Restored API token {x.name} of {x.user}. "
        f"To use it, run: slipway api token enable {x.name} --user {shlex.quote(x.user)}"
        for x in added
    ]
    print("\n".join(lines) or "No API token had to be restored.")
    return 0


def _describe(token: Token) -> dict[str, Any]:
    return {"id": format_user_id(token.user, token.name), **token.model_dump()}


def _format_expiry(token: Token) -> str:
    if token.is_expired(time.time()):
        return "expired"
    return time.strftime("%Y-%m-%d %H:%M", time.gmtime(token.expires)) if token.expires else "never"
