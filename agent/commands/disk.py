"""`slipway disk replace`: rebuild a mirror, a RAID array or a disk of Ceph onto a new disk."""

from __future__ import annotations

import argparse

from agent.commands.calls import add_no_wait_option, call_operation
from agent.commands.parsers import Subcommands, add_command_group, add_dry_run_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import is_dry_run, set_handler
from agent.lifecycle.disk_replacement import operations


def add_parser(commands: Subcommands) -> None:
    """Add `disk` to the command line."""
    actions = add_command_group(
        commands,
        "disk",
        "replace a disk of this node",
        "Manage the redundant disks of this node.",
        "slipway disk replace missing /dev/sdb",
    )
    parser = add_command(
        actions,
        "replace",
        "replace a failed or old disk",
        "Partition the new disk like the others, make it bootable, and rebuild the array onto it. "
        "For a disk of Ceph, add the new disk, and then drain and remove the old one. The node "
        "keeps running.",
        "slipway disk replace missing /dev/sdb",
        "slipway disk replace /dev/sda /dev/sdc --wipe",
    )
    parser.add_argument(
        "old",
        metavar="OLD",
        help='the old disk, "missing" if it is gone, osd.NUMBER for Ceph, or drbd:NAME',
    )
    parser.add_argument("new", metavar="NEW", help="the new disk, such as /dev/sdb")
    add_request_options(parser, operations.DisksRequest)
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, replace_disk, question=_prepare_question)


def _prepare_question(options: argparse.Namespace) -> str:
    """Return the plan and the question, and keep the plan in the options for `replace_disk`."""
    if not options.wipe:
        return ""
    options.plan = _read_plan(options)
    options.steps = "".join(f"  {step}\n" for step in options.plan.steps)
    return "The replacement has these steps:\n{steps}Erase all data on {new}?"


def _read_plan(options: argparse.Namespace) -> operations.ReplacementPlan:
    request = read_request(operations.DisksRequest, options, old=options.old, new=options.new)
    return call_operation(options, operations.plan_replacement, request)


def replace_disk(options: argparse.Namespace) -> int:
    """Replace a disk, printing each action before it runs."""
    plan = getattr(options, "plan", None) or _read_plan(options)
    if is_dry_run(options):
        print(*plan.steps, sep="\n")
        return 0
    call_operation(options, operations.run_replacement, plan.request)
    print("slipway disk: done; to refresh the status, run: systemctl restart slipway-agent")
    return 0
