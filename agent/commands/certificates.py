"""`slipway certificates refresh`: renew the certificate, revocation list and keys."""

from __future__ import annotations

import argparse
import logging
import sys

from agent.cluster import operations
from agent.commands.calls import call_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request


def add_parser(commands: Subcommands) -> None:
    """Add `certificates` to the command line."""
    actions = add_command_group(
        commands,
        "certificates",
        INTERNAL,
        "Maintain this node's certificate and keys.",
        "slipway certificates refresh",
    )
    parser = add_command(
        actions,
        "refresh",
        "renew the certificate and keys that are due",
        "Renew the node's certificate when a third of its lifetime remains, install the "
        "certificate revocation list, and rotate keys after a node was removed.",
        "slipway certificates refresh",
    )
    set_handler(parser, refresh_certificates)


def refresh_certificates(_options: argparse.Namespace) -> int:
    """Renew the certificate and keys that are due."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    call_operation(_options, operations.refresh_credentials, Request())
    return 0
