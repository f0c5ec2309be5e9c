"""`slipway sign-in`: two-factor authentication (TOTP) for this node's accounts."""

from __future__ import annotations

import argparse

from agent.commands.calls import call_operation
from agent.commands.parsers import Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.node import operations


def add_parser(commands: Subcommands) -> None:
    """Add `sign-in` to the command line."""
    actions = add_command_group(
        commands,
        "sign-in",
        "manage two-factor authentication (TOTP)",
        "Manage two-factor authentication (TOTP) for the accounts that log in to this node.",
        "slipway sign-in enrol anna",
    )
    parser = add_command(
        actions,
        "enrol",
        "create an account's TOTP secret",
        "Create a TOTP secret for a local or directory account, and show it once: as a QR code "
        "for an authenticator app, with single-use recovery codes. If two-factor authentication "
        "is enabled on the node, the password alone is then no longer enough for SSH and Cockpit.",
        "slipway sign-in enrol anna",
    )
    parser.add_argument("user", metavar="USER", help="name of the account")
    set_handler(parser, enrol_totp, report="Created a TOTP secret for {user}.")

    parser = add_command(
        actions,
        "remove",
        "delete an account's TOTP secret",
        "Delete the TOTP secret and the recovery codes of an account on this node.",
        "slipway sign-in remove anna",
    )
    parser.add_argument("user", metavar="USER", help="name of the account")
    set_handler(
        parser,
        delete_totp_secret,
        question="Delete the TOTP secret and the recovery codes of {user}?",
        report="Deleted the TOTP secret of {user}.",
    )


def enrol_totp(options: argparse.Namespace) -> int:
    """Create a TOTP secret, and print it with its recovery codes."""
    request = operations.AccountRequest(user=options.user)
    secret = call_operation(options, operations.enrol_account, request)
    print(secret.qr_code)
    print(secret.uri)
    print("\nRecovery codes, each valid once:", *secret.codes, sep="\n  ")
    return 0


def delete_totp_secret(options: argparse.Namespace) -> int:
    """Delete an account's TOTP secret."""
    request = operations.AccountRequest(user=options.user)
    call_operation(options, operations.unenrol_account, request)
    return 0
