"""`slipway adopt`: turn this installed Debian into a node."""

from __future__ import annotations

import argparse
import os

from agent.commands.calls import call_change, call_operation
from agent.commands.parsers import Subcommands, add_dry_run_option
from agent.commands.status import NOT_READY, READY, format_status, wait_until_ready
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.lifecycle.adoption import operations


def add_parser(commands: Subcommands) -> None:
    """Add `adopt` to the command line."""
    parser = add_command(
        commands,
        "adopt",
        "turn this installed Debian into a node",
        "Turn a Debian 13 that has the package slipway-node into a node. Its uplink and its boot "
        "loader stay as they are. After an interruption, run the command again. Exit status: 0 if "
        "the node is ready, 3 if it is not.",
        "slipway adopt --dry-run",
        "slipway adopt --fqdn node4.example.org --thin-pool vg0/guests --nat 10.42.0.1/24",
    )
    parser.add_argument("--fqdn", default="", help="the node's name; default: this host's")
    parser.add_argument(
        "--interface", default="", help="the management interface; default: the default route's"
    )
    storage = parser.add_mutually_exclusive_group()
    storage.add_argument(
        "--directory",
        metavar="PATH",
        help="keep guests in this directory; default: /var/lib/libvirt/images",
    )
    storage.add_argument("--thin-pool", metavar="GROUP/POOL", help="keep guests in this thin pool")
    storage.add_argument("--dataset", metavar="NAME", help="keep guests in this ZFS dataset")
    parser.add_argument(
        "--nat",
        metavar="ADDRESS/PREFIX",
        help="give the guests' bridge this address, NAT and DHCP; default: an isolated bridge",
    )
    add_dry_run_option(parser)
    set_handler(parser, run_adoption, question=_prepare_question)


def _build_request(options: argparse.Namespace, *, dry_run: bool) -> operations.AdoptRequest:
    values = {"fqdn": options.fqdn, "interface": options.interface, "nat": options.nat}
    if options.directory is not None:
        values["storage"] = {"kind": "directory", "path": os.path.abspath(options.directory)}
    elif options.dataset is not None:
        values["storage"] = {"kind": "zfs", "dataset": options.dataset}
    elif options.thin_pool is not None:
        group, _, pool = options.thin_pool.partition("/")
        values["storage"] = {"kind": "lvm-thin", "volume_group": group, "thin_pool": pool}
    return operations.AdoptRequest(**values, dry_run=dry_run)


def _prepare_question(options: argparse.Namespace) -> str:
    """Print the plan, also for a script, and return the question."""
    call_change(options, operations.adopt_host, _build_request(options, dry_run=True))
    return "Make these changes?"


def run_adoption(options: argparse.Namespace) -> int:
    """Adopt the host and print its status, or print the plan. Return the exit status."""
    request = _build_request(options, dry_run=options.explain)
    if request.dry_run:
        return call_change(options, operations.adopt_host, request)
    call_operation(options, operations.adopt_host, request)
    status = wait_until_ready(0)
    print(format_status(status))
    return READY if status.ready else NOT_READY
