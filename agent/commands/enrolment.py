"""`slipway enrolment`: the services that let other nodes join. systemd runs them."""

from __future__ import annotations

import argparse
import logging
import sys

from agent.cluster.enrolment import services
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.ownership import name_conflicts


def add_parser(commands: Subcommands) -> None:
    """Add `enrolment` to the command line."""
    actions = add_command_group(
        commands,
        "enrolment",
        INTERNAL,
        "The services that let other nodes join the cluster. systemd runs them.",
        "slipway enrolment serve",
    )
    parser = add_command(
        actions,
        "serve",
        INTERNAL,
        "Serve the HTTPS endpoint for joining nodes.",
        "slipway enrolment serve",
    )
    set_handler(parser, serve_endpoint)
    parser = add_command(
        actions,
        "member",
        INTERNAL,
        "Check and add one node. The request is on standard input.",
        "slipway enrolment member",
    )
    set_handler(parser, handle_privileged_request)
    parser = add_command(
        actions,
        "sign",
        INTERNAL,
        "Sign one certificate. The request is on standard input.",
        "slipway enrolment sign",
    )
    set_handler(parser, handle_signing_request)


def serve_endpoint(_options: argparse.Namespace) -> int:
    """Serve the enrolment endpoint until the process is terminated."""
    _log()
    services.serve_endpoint()
    return 0


def handle_privileged_request(_options: argparse.Namespace) -> int:
    """Handle one request from the endpoint, as root."""
    _log()
    services.handle_privileged_request(
        sys.stdin.buffer, sys.stdout.buffer, name_conflicts.read_name_conflicts
    )
    return 0


def handle_signing_request(_options: argparse.Namespace) -> int:
    """Handle one signing request from `enrolment member`."""
    _log()
    services.handle_signing_request(sys.stdin.buffer, sys.stdout.buffer)
    return 0


def _log() -> None:
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    logging.getLogger("agent.core.process").setLevel(logging.WARNING)
