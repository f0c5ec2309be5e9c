"""`slipway drbd` and `slipway storage create drbd`: mirrors of two members' disks."""

from __future__ import annotations

import argparse
import math
from typing import Any

from agent.commands.calls import add_node_option, call_operation
from agent.commands.ceph import ask_before_wipe, parse_node_disk
from agent.commands.operation_commands import add_operation, bind_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_table import format_table
from agent.core.cli_terminal import set_handler
from agent.core.operation import Operation, Plan, Request
from agent.core.sizes import format_bytes
from agent.storage.drbd import creation, fencing, operations
from agent.storage.drbd.peers import MirrorRequest


def add_parser(commands: Subcommands) -> None:
    """Add `drbd` to the command line."""
    actions = add_command_group(
        commands,
        "drbd",
        "look after the mirrors of two nodes' disks",
        "Look after the mirrors that `slipway storage create drbd` has created.",
        "slipway drbd status",
    )
    parser = add_command(
        actions,
        "status",
        "show the state of each mirror",
        "Show both copies of each mirror, the progress of a resynchronisation, and any remedy.",
        "slipway drbd status",
    )
    add_json_option(parser)
    set_handler(parser, show_status)
    operation: Operation[Any, Plan]
    for operation, summary, example in (
        (operations.change_rate, "limit the resynchronisation", " --resync-mib 400"),
        (operations.verify_mirror, "compare the two copies", ""),
        (operations.promote_copy, "use a copy that may be old", " --accept-data-loss"),
    ):
        parser = add_operation(actions, operation, summary, f" mirror{example}", "name")
        parser.add_argument("name", metavar="NAME", help="name of the storage")
        if operation is operations.promote_copy:
            add_node_option(parser)
    about = "Wait until the other host of a disconnected mirror cannot write."
    parser = add_command(actions, "fence-peer", INTERNAL, about, "slipway drbd fence-peer mirror")
    parser.add_argument("name", metavar="NAME", help="name of the storage")
    set_handler(parser, exclude_peer)
    parser = add_command(actions, "stop", INTERNAL, "Leave all mirrors.", "slipway drbd stop")
    set_handler(parser, stop_mirrors)


def add_creation(kinds: Subcommands) -> None:
    """Add `drbd` to the kinds of `slipway storage create`."""
    parser = add_command(
        kinds,
        "drbd",
        "a synchronous mirror of one disk in each of two members",
        "Erase one disk of each of two members, and mirror them. The cluster needs fencing. Two "
        "nodes should have a quorum device, or both stop when the first one fails.",
        "slipway storage create drbd mirror node1:/dev/sdb node2:/dev/sdb --network 10.9.0.0/30",
    )
    parser.add_argument("name", metavar="NAME", help="name of the storage")
    parser.add_argument(
        "disks", nargs="+", type=parse_node_disk, metavar="NODE:DISK", help="each member's disk"
    )
    handler = bind_operation(parser, creation.create_mirror, "name", "disks")
    set_handler(parser, handler, question=ask_before_wipe, report="Added storage {name}.")


def show_status(options: argparse.Namespace) -> int:
    """Print the mirrors."""
    status = call_operation(options, operations.read_status, Request())
    if options.json:
        print(status.model_dump_json(indent=2))
        return 0
    header = ("NAME", "NODE", "ADDRESS", "SIZE", "RESYNC", "DISK", "GUESTS", "STATE")
    print(format_table(header, map(_format_row, status.copies)))
    for each in status.copies:
        if each.condition.todo not in ("", "slipway drbd status"):
            print(f"{each.name} on {each.node}: {each.condition.todo}")
    return 0


def _format_row(copy: operations.MirrorCopy) -> tuple[str, ...]:
    state, what = copy.state, copy.condition.what
    if state and state.percent is not None:
        what += f": {state.percent} %, {math.ceil((state.seconds_left or 0) / 60)} min left"
    known = (state.disk, "can run" if state.is_serving else "cannot run") if state else ("", "")
    sizes = format_bytes(copy.size_bytes), f"{copy.resync_mib} MiB/s"
    return copy.name, copy.node, copy.address, *sizes, *known, what


def exclude_peer(options: argparse.Namespace) -> int:
    """Run DRBD's fencing handler."""
    call_operation(options, fencing.exclude_peer, MirrorRequest(name=options.name))
    return 0


def stop_mirrors(options: argparse.Namespace) -> int:
    """Leave the mirrors."""
    call_operation(options, operations.stop_mirrors, Request())
    return 0
