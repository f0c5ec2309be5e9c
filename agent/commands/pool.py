"""`slipway pool`: sets of guests on which users and groups can have a role."""

from __future__ import annotations

import argparse
import json

from agent.access import operations
from agent.commands.calls import call_change, call_operation
from agent.commands.output import (
    add_show_command,
    print_entry,
)
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_table import format_table
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request

GUEST_HELP = "name of a guest; vm/NAME or container/NAME if both kinds have the name"


def add_parser(commands: Subcommands) -> None:
    """Add `pool` to the command line."""
    create = "slipway pool create shop --comment 'Web shop team'"
    add = "slipway pool add shop web db"
    actions = add_command_group(
        commands,
        "pool",
        "manage pools of guests",
        "Group guests into pools, on which `slipway acl` grants roles. For storage pools, see "
        "`slipway storage`.",
        create,
        add,
    )
    description = "List the pools that you may see, with their guests."
    parser = add_command(actions, "list", "list the pools", description, "slipway pool list")
    add_json_option(parser)
    set_handler(parser, show_pools)
    add_show_command(actions, "a pool", show_pool, "shop")

    parser = _add_change(actions, "create", "create a pool", "Create an empty pool.", create)
    add_request_options(parser, operations.CreatePoolRequest)
    set_handler(parser, create_pool, report="Created pool {name}.")

    example = "slipway pool set shop --comment 'Online shop'"
    parser = _add_change(actions, "set", "change a pool", "Change a pool's comment.", example)
    parser.add_argument("--comment", required=True, metavar="TEXT", help="description of the pool")
    set_handler(parser, change_comment, report="Changed pool {name}.")

    description = "Add guests to a pool. A guest can be in only one pool."
    parser = _add_change(actions, "add", "add guests to a pool", description, add)
    parser.add_argument("guests", nargs="+", metavar="GUEST", help=GUEST_HELP)
    parser.add_argument("--move", action="store_true", help="remove the guests from other pools")
    set_handler(parser, add_guests, report="Added the guests to pool {name}.")

    description = "Remove guests from a pool. The guests themselves do not change."
    example = "slipway pool remove shop db"
    parser = _add_change(actions, "remove", "remove guests from a pool", description, example)
    parser.add_argument("guests", nargs="+", metavar="GUEST", help=GUEST_HELP)
    set_handler(parser, remove_guests, report="Removed the guests from pool {name}.")

    description = "Delete an empty pool, and the grants on it."
    example = "slipway pool delete shop"
    parser = _add_change(actions, "delete", "delete an empty pool", description, example)
    set_handler(parser, delete_pool, report="Deleted pool {name}.")


def _add_change(actions: Subcommands, verb: str, *texts: str) -> argparse.ArgumentParser:
    parser = add_command(actions, verb, *texts)
    parser.add_argument("name", metavar="POOL", help="name of the pool")
    add_dry_run_option(parser)
    return parser


def show_pools(options: argparse.Namespace) -> int:
    """Print the pools."""
    pools = call_operation(options, operations.list_pools, Request())
    if options.json:
        print(json.dumps({"pools": [pool.model_dump() for pool in pools]}, indent=2))
        return 0
    rows = [(pool.name, pool.comment, " ".join(pool.guests)) for pool in pools]
    print(format_table(("POOL", "COMMENT", "GUESTS"), rows) if rows else "There are no pools.")
    return 0


def show_pool(options: argparse.Namespace) -> int:
    """Print a pool."""
    pools = call_operation(options, operations.list_pools, Request())
    return print_entry(options, "pool", {each.name: each for each in pools})


def create_pool(options: argparse.Namespace) -> int:
    """Create a pool."""
    request = read_request(operations.CreatePoolRequest, options)
    return call_change(options, operations.create_pool, request)


def change_comment(options: argparse.Namespace) -> int:
    """Change a pool's comment."""
    return _change(options, comment=options.comment)


def add_guests(options: argparse.Namespace) -> int:
    """Add guests to a pool."""
    return _change(options, add=options.guests, move=options.move)


def remove_guests(options: argparse.Namespace) -> int:
    """Remove guests from a pool."""
    return _change(options, remove=options.guests)


def _change(options: argparse.Namespace, **values: object) -> int:
    request = operations.SetPoolRequest(name=options.name, dry_run=options.explain, **values)
    return call_change(options, operations.change_pool, request)


def delete_pool(options: argparse.Namespace) -> int:
    """Delete a pool."""
    request = operations.PoolRequest(name=options.name, dry_run=options.explain)
    return call_change(options, operations.delete_pool, request)
