"""`slipway sign-in`: two-factor authentication (TOTP) for the accounts of all members."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from agent.access.sign_in import operations
from agent.commands.calls import call_operation
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request


def add_parser(commands: Subcommands) -> None:
    """Add `sign-in` to the command line."""
    actions = add_command_group(
        commands,
        "sign-in",
        "manage two-factor authentication (TOTP)",
        "Manage two-factor authentication (TOTP) for the accounts that log in to the nodes.",
        "slipway sign-in enrol anna",
    )
    parser = add_command(
        actions,
        "enrol",
        "create an account's TOTP secret",
        "Create a TOTP secret for a local or directory account, and show it once: as a QR code "
        "for an authenticator app, with single-use recovery codes. All members receive it. If "
        "two-factor authentication is enabled, the password alone is then no longer enough for SSH "
        "and Cockpit.",
        "slipway sign-in enrol anna",
    )
    parser.add_argument("user", metavar="USER", help="name of the account")
    set_handler(parser, enrol_totp, report="Created a TOTP secret for {user}.")

    parser = add_command(
        actions,
        "replace",
        "replace an account's TOTP secret",
        "Replace the TOTP secret and the recovery codes of an account on all members in one step, "
        "and show the new ones once.",
        "slipway sign-in replace anna",
    )
    parser.add_argument("user", metavar="USER", help="name of the account")
    set_handler(
        parser,
        replace_totp_secret,
        question="Replace the TOTP secret and the recovery codes of {user}?",
        report="Replaced the TOTP secret of {user}.",
    )

    parser = add_command(
        actions,
        "delete",
        "delete an account's TOTP secret",
        "Delete the TOTP secret and the recovery codes of an account on all members. This is "
        "refused if no administrator could then log in to a member remotely.",
        "slipway sign-in delete anna",
    )
    parser.add_argument("user", metavar="USER", help="name of the account")
    set_handler(
        parser,
        delete_totp_secret,
        question="Delete the TOTP secret and the recovery codes of {user}?",
        report="Deleted the TOTP secret of {user}.",
    )

    parser = add_command(
        actions,
        "list",
        "list the enrolled accounts",
        "List the accounts that have a TOTP secret on each member, and count their unused "
        "recovery codes.",
        "slipway sign-in list",
    )
    add_json_option(parser)
    set_handler(parser, show_accounts)

    parser = add_command(
        actions,
        "share",
        "give an account's TOTP secret to all members",
        "Give a TOTP secret that only this node has to all "
        "members that have no secret for the account.",
        "slipway sign-in share anna",
    )
    parser.add_argument("user", metavar="USER", help="name of the account")
    set_handler(parser, share_totp_secret, report="Shared the TOTP secret of {user}.")

    parser = add_command(
        actions,
        "restore",
        "restore TOTP secrets from a backup of the settings",
        "Give all members the TOTP secrets that these accounts had in a lost cluster or node, so "
        "that their authenticator apps work again. Name only users who still have the app that "
        "they had at the time of the backup. Recovery codes are not restored. An account that has "
        "another secret keeps it.",
        "slipway sign-in restore found/second-factor root anna",
    )
    parser.add_argument("folder", type=Path, metavar="FOLDER", help="directory with the secrets")
    parser.add_argument("users", nargs="+", metavar="USER", help="name of an account")
    set_handler(parser, restore_totp_secrets)


def enrol_totp(options: argparse.Namespace) -> int:
    """Create a TOTP secret, and print it with its recovery codes."""
    request = operations.AccountRequest(user=options.user)
    return _print_secret(call_operation(options, operations.enrol_account, request))


def replace_totp_secret(options: argparse.Namespace) -> int:
    """Replace a TOTP secret, and print the new one with its recovery codes."""
    request = operations.AccountRequest(user=options.user)
    return _print_secret(call_operation(options, operations.replace_account, request))


def _print_secret(secret: operations.NewSecondFactor) -> int:
    print(secret.qr_code)
    print(secret.uri)
    print("\nRecovery codes, each valid once:", *secret.codes, sep="\n  ")
    return 0


def delete_totp_secret(options: argparse.Namespace) -> int:
    """Delete an account's TOTP secret."""
    request = operations.AccountRequest(user=options.user)
    call_operation(options, operations.unenrol_account, request)
    return 0


def show_accounts(options: argparse.Namespace) -> int:
    """Print a table of the second factors. The status is 1 if a member is missing from it."""
    found = call_operation(options, operations.list_accounts, Request())
    if options.json:
        print(found.model_dump_json(indent=2))
    else:
        print(f"{'USER':20}  {'NODE':20}  {'SECRET':9}  RECOVERY CODES")
        for row in found.second_factors:
            scope = "shared" if row.shared else "separate"
            print(f"{row.user:20}  {row.node:20}  {scope:9}  {row.recovery_codes}")
        for node, reason in found.errors.items():
            print(f"slipway: {node} is not listed: {reason}", file=sys.stderr)
    return 1 if found.errors else 0


def share_totp_secret(options: argparse.Namespace) -> int:
    """Give an account's TOTP secret to all members."""
    call_operation(options, operations.share_account, operations.AccountRequest(user=options.user))
    return 0


def restore_totp_secrets(options: argparse.Namespace) -> int:
    """Restore the TOTP secrets in a backup of the settings."""
    request = operations.RestoreRequest(folder=options.folder.absolute(), users=options.users)
    for user in call_operation(options, operations.restore_accounts, request):
        print(f"Restored the TOTP secret of {user}, without recovery codes.")
    return 0
