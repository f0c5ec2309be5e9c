"""`slipway vm snapshot` and `slipway vm rollback`."""

from __future__ import annotations

import argparse
import time

from agent.commands.calls import add_no_wait_option, call_change, call_operation
from agent.commands.output import (
    print_json,
)
from agent.commands.parsers import Subcommands, add_json_option
from agent.commands.request_options import add_request_options, read_request
from agent.commands.vm.common import add_vm_arguments, select_vm
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.guests.vm.model import VmQuery
from agent.guests.vm.snapshots import model, operations


def add_parsers(actions: Subcommands) -> None:
    """Add the subcommands."""
    parser = add_command(
        actions,
        "snapshot",
        "take, list or delete snapshots of a VM",
        "Take a snapshot of a VM's disks, definition, UEFI variables and TPM state. Without "
        "SNAPSHOT, list the VM's snapshots.",
        "slipway vm snapshot web before-upgrade --memory",
        "slipway vm snapshot web before-upgrade --remove",
    )
    add_vm_arguments(parser)
    parser.add_argument("snapshot", metavar="SNAPSHOT", nargs="?", help="name of the snapshot")
    add_request_options(parser, model.CreateRequest, exclusive=("memory",))
    (choice,) = parser._mutually_exclusive_groups
    choice.add_argument("--remove", action="store_true", help="delete the snapshot")
    add_json_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, run_snapshot, question=_choose_question, report=_choose_report)

    parser = add_command(
        actions,
        "rollback",
        "roll a VM back to a snapshot",
        "Power off a VM, and discard all changes since a snapshot. If the snapshot has the VM's "
        "memory, the VM continues from there.",
        "slipway vm rollback web before-upgrade --start",
    )
    add_vm_arguments(parser)
    parser.add_argument("snapshot", metavar="SNAPSHOT", help="name of the snapshot")
    add_request_options(parser, model.RollbackRequest)
    parser.add_argument(
        "--force", action="store_true", help="power off a running VM first; this is the default"
    )
    add_no_wait_option(parser)
    set_handler(
        parser,
        roll_back,
        question="Discard everything that VM {name} has written since snapshot {snapshot}?",
        report="Rolled VM {name} back to snapshot {snapshot}.",
    )


def _choose_question(options: argparse.Namespace) -> str:
    return "Delete snapshot {snapshot} of VM {name}?" if options.snapshot and options.remove else ""


def _choose_report(options: argparse.Namespace) -> str:
    verb = "Deleted" if options.remove else "Created"
    return f"{verb} snapshot {{snapshot}} of VM {{name}}." if options.snapshot else ""


def run_snapshot(options: argparse.Namespace) -> int:
    """Take, list or delete snapshots."""
    if options.snapshot is None:
        if options.remove or options.memory or options.description or options.state_storage:
            raise SlipwayError("these options need the name of a snapshot", code=ErrorCode.INVALID)
        return _list_snapshots(options)
    named = {**select_vm(options), "snapshot": options.snapshot}
    if options.remove:
        return call_change(options, operations.remove_snapshot, model.SnapshotRequest(**named))
    request = read_request(model.CreateRequest, options, snapshot=options.snapshot)
    return call_change(options, operations.take_snapshot, request)


def _list_snapshots(options: argparse.Namespace) -> int:
    rows = call_operation(options, operations.list_snapshots, VmQuery(name=options.name))
    if options.json:
        return print_json(rows)
    print(f"{'SNAPSHOT':<24} {'CREATED':<19}  {'CONTENTS':<13} DESCRIPTION")
    for row in rows:
        created = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(row.created))
        contents = "incomplete" if not row.complete else "disks, memory" if row.memory else "disks"
        description = " ".join(row.description.split())
        print(f"{row.name:<24} {created}  {contents:<13} {description}".rstrip())
    return 0


def roll_back(options: argparse.Namespace) -> int:
    """Roll a VM back to a snapshot."""
    request = read_request(model.RollbackRequest, options, snapshot=options.snapshot)
    return call_change(options, operations.roll_back_vm, request)
