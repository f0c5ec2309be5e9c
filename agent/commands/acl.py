"""`slipway acl`: the roles of users and groups on the cluster, on pools and on guests."""

from __future__ import annotations

import argparse
import json
from typing import Any, get_args

from agent.access import operations
from agent.access.model import RoleName
from agent.commands.calls import call_change, call_operation
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.pool import GUEST_HELP
from agent.core.cli_help import add_command
from agent.core.cli_table import format_table
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request

GRANT_EXAMPLES = (
    "slipway acl grant administrator --group shop-team --pool shop",
    "slipway acl grant operator --user alice --guest web",
    "slipway acl grant viewer --user monitoring --cluster",
)


def add_parser(commands: Subcommands) -> None:
    """Add `acl` to the command line."""
    actions = add_command_group(
        commands,
        "acl",
        "grant roles on the cluster, on pools and on guests",
        "Give users and groups the role viewer, operator or administrator on the whole cluster, on "
        "a pool or on one guest. The roles apply to the command line, the web UI and the API.",
        *GRANT_EXAMPLES,
    )
    description = "List the grants. The roles of groups such as sudo are not grants."
    parser = add_command(actions, "list", "list the grants", description, "slipway acl list")
    add_json_option(parser)
    set_handler(parser, show_grants)

    description = "Show a user's roles, including those that the user has through groups."
    examples = ("slipway acl show", "slipway acl show alice")
    parser = add_command(actions, "show", "show a user's permissions", description, *examples)
    parser.add_argument("user", nargs="?", metavar="USER", help="account; default: your own")
    add_json_option(parser)
    set_handler(parser, show_rights)

    description = "Grant a role. It replaces the role that was granted on the same target."
    parser = add_command(actions, "grant", "grant a role", description, *GRANT_EXAMPLES)
    parser.add_argument("role", choices=get_args(RoleName), help="role to grant")
    _add_grant_options(parser)
    set_handler(parser, grant, report="Granted the role {role}.")

    description = "Remove a grant. Roles from other grants and from groups stay."
    example = "slipway acl revoke --user alice --guest web"
    parser = add_command(actions, "revoke", "remove a grant", description, example)
    _add_grant_options(parser)
    set_handler(parser, revoke, report="Removed the grant.")


def _add_grant_options(parser: argparse.ArgumentParser) -> None:
    grantee = parser.add_mutually_exclusive_group(required=True)
    grantee.add_argument("--user", metavar="USER", help="account of the nodes or the directory")
    grantee.add_argument("--group", metavar="GROUP", help="group of the nodes or the directory")
    target = parser.add_mutually_exclusive_group(required=True)
    target.add_argument("--cluster", action="store_true", help="the whole cluster")
    target.add_argument("--pool", metavar="POOL", help="all guests of this pool")
    target.add_argument("--guest", metavar="GUEST", help=GUEST_HELP)
    add_dry_run_option(parser)


def show_grants(options: argparse.Namespace) -> int:
    """Print the grants."""
    grants = call_operation(options, operations.list_grants, Request())
    if options.json:
        print(
            json.dumps({"grants": [x.model_dump(exclude={"spelling"}) for x in grants]}, indent=2)
        )
        return 0
    rows = [
        (x.grantee.replace(":", " "), x.role, f"pool {x.pool}" if x.pool else x.guest or "cluster")
        for x in grants
    ]
    print(format_table(("GRANTEE", "ROLE", "ON"), rows) if rows else "There are no grants.")
    return 0


def show_rights(options: argparse.Namespace) -> int:
    """Print a user's roles."""
    request = operations.RightsRequest(user=options.user)
    rights = call_operation(options, operations.read_effective_rights, request)
    pools = ((f"pool {name}", role) for name, role in rights.pools.items())
    rows = [("cluster", rights.role or "none"), *pools, *rights.guests.items()]
    print(rights.model_dump_json(indent=2) if options.json else format_table(("ON", "ROLE"), rows))
    return 0


def grant(options: argparse.Namespace) -> int:
    """Grant a role."""
    request = operations.GrantRequest(role=options.role, **_read_grant_options(options))
    return call_change(options, operations.grant_role, request)


def revoke(options: argparse.Namespace) -> int:
    """Remove a grant. A mistyped name must not look like a success."""
    request = operations.RevokeRequest(**_read_grant_options(options))
    change = call_operation(options, operations.revoke_role, request)
    if not change.difference:
        raise SlipwayError(
            "there is no such grant",
            hint="To list the grants, run: slipway acl list",
            code=ErrorCode.NOT_FOUND,
        )
    for line in change.commands:
        print(line)
    return 0


def _read_grant_options(options: argparse.Namespace) -> dict[str, Any]:
    return {
        "users": () if options.user is None else (options.user,),
        "groups": () if options.group is None else (options.group,),
        "pool": options.pool,
        "guest": options.guest,
        "dry_run": options.explain,
    }
