"""The commands for the snapshots of containers."""

from __future__ import annotations

import argparse
import sys

from agent.commands.calls import add_no_wait_option, call_change, call_operation
from agent.commands.container.common import add_container_command, select_container
from agent.commands.output import (
    format_minute,
    print_json,
    print_table,
)
from agent.commands.parsers import Subcommands, add_json_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_terminal import is_terminal, set_handler
from agent.guests.container import model, operations


def add_parsers(actions: Subcommands) -> None:
    """Add `snapshot` and `rollback`."""
    parser = add_container_command(
        actions,
        "snapshot",
        "create, delete or list snapshots",
        "Create or delete a snapshot of a container's disks. Without SNAPSHOT, list its snapshots.",
        "snapshot web before-upgrade",
        "snapshot web before-upgrade --remove",
    )
    parser.add_argument("snapshot", nargs="?", metavar="SNAPSHOT", help="name of the snapshot")
    parser.add_argument("--remove", action="store_true", help="delete the snapshot")
    add_request_options(parser, model.CreateSnapshotRequest)
    add_json_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, manage_snapshots, question=_snapshot_question, report=_snapshot_report)

    parser = add_container_command(
        actions,
        "rollback",
        "roll a container back to a snapshot",
        "Roll the disks of a stopped container back to a snapshot. All changes since the snapshot "
        "are lost.",
        "rollback web before-upgrade",
    )
    parser.add_argument("snapshot", metavar="SNAPSHOT", help="name of the snapshot")
    add_request_options(parser, model.RollbackRequest)
    add_no_wait_option(parser)
    set_handler(
        parser,
        roll_back_container,
        question="Delete all changes to container {name} since snapshot {snapshot}?",
        report="Rolled container {name} back to snapshot {snapshot}.",
    )


def _snapshot_question(options: argparse.Namespace) -> str:
    deletes = options.snapshot and options.remove
    return "Delete snapshot {snapshot} of container {name}?" if deletes else ""


def _snapshot_report(options: argparse.Namespace) -> str:
    verb = "Deleted" if options.remove else "Created"
    return verb + " snapshot {snapshot} of container {name}." if options.snapshot else ""


def manage_snapshots(options: argparse.Namespace) -> int:
    """Create, delete or list snapshots."""
    if options.snapshot is None:
        query = model.ContainerQuery(name=options.name)
        snapshots = call_operation(options, operations.list_container_snapshots, query)
        if getattr(options, "json", False):
            return print_json(snapshots)
        if is_terminal(sys.stdout):
            rows = (
                (x.name, x.created and format_minute(x.created), x.description) for x in snapshots
            )
            return print_table("SNAPSHOT,CREATED,DESCRIPTION", rows)
        print("\n".join(each.name for each in snapshots) or "no snapshots")
        return 0
    named = {**select_container(options), "snapshot": options.snapshot}
    if options.remove:
        return call_change(options, operations.delete_snapshot, model.SnapshotRequest(**named))
    request = read_request(model.CreateSnapshotRequest, options, snapshot=options.snapshot)
    return call_change(options, operations.create_snapshot, request)


def roll_back_container(options: argparse.Namespace) -> int:
    """Roll a container's disk back to a snapshot."""
    request = read_request(model.RollbackRequest, options, snapshot=options.snapshot)
    return call_change(options, operations.roll_back_to_snapshot, request)
