"""`slipway ceph`: replicated storage on the members' own disks."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from agent.commands.calls import add_node_option, call_change, call_operation
from agent.commands.operation_commands import add_change_options, add_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.commands.request_options import read_request
from agent.core.cli_help import add_command
from agent.core.cli_table import format_table
from agent.core.cli_terminal import set_handler
from agent.core.operation import Operation, Plan, Request
from agent.core.sizes import format_bytes
from agent.node.ceph import STORAGE
from agent.storage.ceph import cluster_operations as changes
from agent.storage.ceph import operations, osd_operations
from agent.storage.ceph.model import DEFAULT_NETWORK, CephStatus, Osd


def add_parser(commands: Subcommands) -> None:
    """Add `ceph` to the command line."""
    actions = add_command_group(
        commands,
        "ceph",
        "manage replicated storage on the nodes' own disks",
        f"Manage the storage `{STORAGE}`, which keeps copies of guests' disks on several nodes.",
        "slipway ceph init node1:/dev/sdb node2:/dev/sdb node3:/dev/sdb",
        "slipway ceph status",
    )
    _add_init(actions)
    _add_disk_commands(actions)
    _add_osd_commands(actions)
    _add_cluster_commands(actions)
    parser = add_command(
        actions,
        "status",
        "show Ceph's health, capacity and disks",
        "Show Ceph's health, capacity, monitors and disks, and what to do about each problem.",
        "slipway ceph status",
    )
    add_json_option(parser)
    set_handler(parser, show_status)
    parser = add_command(
        actions,
        "monitor-script",
        "write the script that sets up the third monitor of two nodes",
        "Write a script that sets up a monitor on the quorum device's host. Run it there as root, "
        "and then delete it: it holds a key that gives access to all data in Ceph.",
        "slipway ceph monitor-script monitor.sh",
    )
    parser.add_argument("file", type=Path, metavar="FILE", help="the script to write")
    set_handler(parser, write_monitor_script, report="Wrote {file}.")
    parser = add_command(
        actions,
        "admit",
        INTERNAL,
        "Ensure that fenced members are blocked in Ceph, and that this node is not.",
        "slipway ceph admit",
    )
    set_handler(parser, admit)


def _add_init(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "init",
        "set Ceph up on the members' disks",
        f"Erase the disks, set Ceph up on them, and add the storage `{STORAGE}` to all members. "
        "All disks are checked before the first is erased.",
        "slipway ceph init node1:/dev/sdb node2:/dev/sdb node3:/dev/sdb",
        "slipway ceph init node1:sdb node2:sdb node3:sdb --network 198.51.100.0/24 --wipe",
    )
    parser.add_argument(
        "disks", nargs="*", type=parse_node_disk, metavar="NODE:DISK", help="a member's disk"
    )
    add_change_options(parser, operations.InitRequest)
    set_handler(parser, initialize, question=ask_before_wipe)


def _add_disk_commands(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "add-disk",
        "give a disk to Ceph",
        "Erase a disk and give it to Ceph. A disk that has an OSD of this cluster keeps its data.",
        "slipway ceph add-disk /dev/sdc --node node2",
        "slipway ceph add-disk /dev/sdd --database /dev/nvme1n1",
    )
    parser.add_argument("disk", metavar="DISK", help="a whole disk, such as /dev/sdc")
    add_node_option(parser)
    add_change_options(parser, operations.AddDiskRequest)
    set_handler(parser, add_disk, question=ask_before_wipe)
    parser = add_command(
        actions,
        "remove-disk",
        "drain a disk and remove it from Ceph",
        "Copy a disk's data to the other disks, and then remove it from Ceph. It is not erased.",
        "slipway ceph remove-disk osd.3",
        "slipway ceph remove-disk /dev/sdc --node node2",
    )
    parser.add_argument("disk", metavar="DISK", help="osd.NUMBER, or a device of the node")
    add_node_option(parser)
    add_change_options(parser, operations.RemoveDiskRequest)
    set_handler(parser, remove_disk)


def _add_osd_commands(actions: Subcommands) -> None:
    verbs = add_command_group(
        actions,
        "osd",
        "start or stop a disk's daemon, or move its data",
        "Control the daemon (OSD) of one of Ceph's disks. `slipway ceph status` lists them.",
        "slipway ceph osd stop osd.3",
    )
    operation: Operation[Any, Plan]
    for operation, summary, example in (
        (osd_operations.start_osd, "start an OSD that was stopped or has failed", ""),
        (osd_operations.stop_osd, "stop an OSD, also across reboots", ""),
        (osd_operations.mark_out, "move an OSD's data to the other disks", ""),
        (osd_operations.mark_in, "place data on an OSD again", ""),
        (osd_operations.set_class, "correct an OSD's device class", " --class ssd"),
    ):
        parser = add_operation(verbs, operation, summary, f" osd.3{example}", "osd")
        parser.add_argument("osd", metavar="OSD", help="osd.NUMBER")


def _add_cluster_commands(actions: Subcommands) -> None:
    operation: Operation[Any, Plan]
    for operation, summary, example in (
        (
            changes.change_settings,
            "change the profile, monitors, class or network",
            " --profile fast",
        ),
        (changes.add_file_system, "add the shared storage `cephfs` for files", ""),
        (changes.rotate_keys, "replace the keys of Ceph's daemons", ""),
    ):
        add_operation(actions, operation, summary, example)
    summary = "replace a monitor's damaged store"
    add_node_option(add_operation(actions, changes.rebuild_monitor, summary, " --node node2"))


def parse_node_disk(text: str) -> operations.NodeDisk:
    """Parse the argument NODE:DISK."""
    node, _, disk = text.partition(":")
    if not node or not disk or "/" in node or len(disk) > operations.MAX_DISK_NAME:
        raise argparse.ArgumentTypeError(f"{text!r} is not NODE:DISK, such as node1:/dev/sdb")
    return operations.NodeDisk(node=node, disk=disk)


def ask_before_wipe(options: argparse.Namespace) -> str:
    """Return the question before disks with data are erased."""
    if not options.wipe:
        return ""
    return "Erase all data on {disk}?" if "disk" in options else "Erase all data on these disks?"


def initialize(options: argparse.Namespace) -> int:
    """Set Ceph up."""
    request = read_request(operations.InitRequest, options, disks=options.disks)
    return call_change(options, operations.initialize, request)


def add_disk(options: argparse.Namespace) -> int:
    """Give a disk to Ceph."""
    request = read_request(operations.AddDiskRequest, options, disk=options.disk)
    return call_change(options, operations.add_disk, request)


def remove_disk(options: argparse.Namespace) -> int:
    """Drain and remove a disk."""
    request = operations.RemoveDiskRequest(disk=options.disk, dry_run=options.dry_run)
    return call_change(options, operations.remove_disk, request)


def show_status(options: argparse.Namespace) -> int:
    """Print the status."""
    status = call_operation(options, operations.read_status, Request())
    print(status.model_dump_json(indent=2) if options.json else format_status(status))
    return 0


def format_status(status: CephStatus) -> str:
    """Return the status as text."""
    if status.state == "absent":
        return "Ceph is not set up. See: slipway ceph init --help"
    rows: dict[str, str] = {
        "health": status.health if status.state == "ready" else "not set up completely"
    }
    if status.monitors:
        rows["data"] = (
            f"{format_bytes(status.used_bytes)} used, {format_bytes(status.available_bytes)} "
            f"available, {status.copies} copies"
        )
        monitors = (f"{x.name}{'' if x.in_quorum else ' (down)'}" for x in status.monitors)
        rows["monitors"] = ", ".join(monitors)
    if status.recovering_percent:
        rows["recovery"] = f"{status.recovering_percent} % of the copies are missing or moving"
    rows["network"] = status.network or DEFAULT_NETWORK
    rows |= {"version": status.version, "profile": status.profile}
    rows["RAM"] = ", ".join(f"{k} {format_bytes(x)}" for k, x in status.reserved_bytes.items())
    rows["blocked"] = ", ".join(status.blocked)
    parts = ["\n".join(f"{name + ':':10}{value}" for name, value in rows.items() if value)]
    if len(status.pools) > 1:
        pools = (
            (x.storage, x.device_class, format_bytes(x.used_bytes), format_bytes(x.available_bytes))
            for x in status.pools
        )
        parts.append(format_table(("STORAGE", "CLASS", "USED", "AVAILABLE"), pools))
    if status.disks:
        header = ("OSD", "NODE", "DEVICE", "STATE", "USED", "SIZE", "CLASS", "LATENCY")
        parts.append(format_table(header, map(_format_disk, status.disks)))
    parts += [f"{each.level}: {each.what}\n  {each.todo}" for each in status.problems]
    return "\n\n".join(parts)


def _format_disk(osd: Osd) -> tuple[str, ...]:
    state = "up" if osd.is_up else "down"
    state += ", draining" if osd.is_retiring else "" if osd.is_in else ", out"
    sizes = (format_bytes(x) if osd.size_bytes else "-" for x in (osd.used_bytes, osd.size_bytes))
    latency = f"{osd.latency_ms} ms" if osd.is_up and osd.latency_ms is not None else "-"
    return (
        osd.name,
        osd.node or "-",
        osd.device or "-",
        state,
        *sizes,
        osd.device_class or "-",
        latency,
    )


def write_monitor_script(options: argparse.Namespace) -> int:
    """Write the script for the quorum device's host."""
    request = operations.ScriptRequest(file=options.file.absolute())
    call_operation(options, operations.write_monitor_script, request)
    return 0


def admit(options: argparse.Namespace) -> int:
    """Prepare this node for a guest that uses Ceph. The hooks of libvirt and LXC call this."""
    call_operation(options, operations.admit_node, Request())
    return 0
