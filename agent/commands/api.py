"""`slipway api`: the REST API, and the node's service."""

from __future__ import annotations

import argparse

from agent.api import operations
from agent.commands.api_tokens import add_token_commands
from agent.commands.calls import call_change, call_operation
from agent.commands.parsers import (
    INTERNAL,
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.core import ports
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import ChangeRequest, Request

NOT_APPLIED_STATUS = 3


def add_parser(commands: Subcommands) -> None:
    """Add `api` to the command line."""
    actions = add_command_group(
        commands,
        "api",
        "manage the REST API",
        "Manage the REST API, which clients of Proxmox VE can use.",
        "slipway api enable",
    )
    description = f"Serve the REST API on port {ports.API} of all nodes."
    parser = add_command(
        actions, "enable", "open the API's port", description, "slipway api enable"
    )
    add_dry_run_option(parser)
    set_handler(parser, enable_api)

    description = "Close the API's port on all nodes. Tokens remain, and running tasks continue."
    parser = add_command(
        actions, "disable", "close the API's port", description, "slipway api disable"
    )
    add_dry_run_option(parser)
    set_handler(parser, disable_api)

    parser = add_command(
        actions,
        "status",
        "show which nodes serve the API",
        "Show whether the API is enabled, and its state on each node. Exit status: 0, or 3 if a "
        "node does not respond or does not match the setting.",
        "slipway api status",
    )
    add_json_option(parser)
    set_handler(parser, print_status)
    add_token_commands(actions)
    _add_service_parsers(actions)


def _add_service_parsers(actions: Subcommands) -> None:
    description = (
        "Run this node's commands, operations and reconcilers. slipway-api.service runs this."
    )
    parser = add_command(actions, "serve", INTERNAL, description, "slipway api serve")
    set_handler(parser, run_node_service)

    description = "Serve the REST API. slipway-rest.service runs this."
    parser = add_command(actions, "serve-rest", INTERNAL, description, "slipway api serve-rest")
    set_handler(parser, serve_rest_api)


def enable_api(options: argparse.Namespace) -> int:
    """Enable the API on all nodes."""
    return call_change(options, operations.enable_api, ChangeRequest(dry_run=options.explain))


def disable_api(options: argparse.Namespace) -> int:
    """Disable the API on all nodes."""
    return call_change(options, operations.disable_api, ChangeRequest(dry_run=options.explain))


def print_status(options: argparse.Namespace) -> int:
    """Print the setting and each node's state."""
    status = call_operation(options, operations.read_api_status, Request())
    if options.json:
        print(status.model_dump_json(indent=2))
    else:
        print(f"The API is {f'enabled on port {ports.API}' if status.enabled else 'disabled'}.")
        for node, state in sorted({**status.nodes, **status.errors}.items()):
            print(f"{node}: {state}")
    return 0 if status.is_applied else NOT_APPLIED_STATUS


def run_node_service(options: argparse.Namespace) -> int:
    """Serve until the process is terminated."""
    # Imported late, because workstations build the manual pages without uvicorn.
    from agent.service.resident import run_service

    run_service(options.preload_commands())
    return 0


def serve_rest_api(_options: argparse.Namespace) -> int:
    """Serve until the process is terminated."""
    # Imported late, for the same reason.
    from agent.api.server import serve

    serve()
    return 0
