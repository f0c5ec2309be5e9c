"""`slipway disk replace`: rebuild a mirror or RAID array onto a new disk."""

from __future__ import annotations

import argparse
import secrets
from dataclasses import replace

from agent.commands.parsers import Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.guests.definitions.disk_dependencies import check_unused_by_guests
from agent.node import config
from agent.node.boot.esp import find_esp
from agent.node.disk import query as disk_query
from agent.node.disk.arrays import list_arrays
from agent.node.disk.execute import execute
from agent.node.disk.model import Action, Disk, DiskArray, WriteTable
from agent.node.disk.plan import (
    check_new_disk,
    find_member,
    plan_replace,
    select_partition_source_disk,
)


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
        "The node keeps running.",
        "slipway disk replace missing /dev/sdb",
        "slipway disk replace /dev/sda /dev/sdc --wipe",
    )
    parser.add_argument("old", metavar="OLD", help='the old disk, or "missing" if it is gone')
    parser.add_argument("new", metavar="NEW", help="the new disk, such as /dev/sdb")
    parser.add_argument("--wipe", action="store_true", help="erase all data on the new disk")
    set_handler(
        parser,
        replace_disk,
        question=lambda options: "Erase all data on {new}?" if options.wipe else "",
    )


def replace_disk(options: argparse.Namespace) -> int:
    """Replace a disk, printing each action before it runs."""
    new = disk_query.disk_path(options.new)
    planned = disk_query.read_kernel_diskseq(new)
    for action in prepare_replacement_plan(options.old, options.new, wipe=options.wipe):
        print(f"slipway disk: {action}", flush=True)
        if isinstance(action, WriteTable):
            check_unused_by_guests(action.disk)
        _check_same(new, planned)
        execute(action)
    print("slipway disk: done; to refresh the status, run: systemctl restart slipway-agent")
    return 0


def _check_same(disk: str, planned: str) -> None:
    """Raise SlipwayError if the new disk was unplugged, even if another has its name now."""
    found = disk_query.read_kernel_diskseq(disk)
    if found != planned:
        raise SlipwayError(
            f"{'another disk has this name' if found else 'the disk is gone'} now; "
            "nothing more is written",
            where=disk,
            hint="List the disks with: lsblk --output NAME,MODEL,SERIAL,SIZE",
        )


def prepare_replacement_plan(old: str, new: str, *, wipe: bool) -> tuple[Action, ...]:
    """Read the node's disks and plan the replacement. Raises SlipwayError; changes nothing."""
    sets = list_arrays()
    new_disk = _with_users(disk_query.read_disk(disk_query.disk_path(new)), sets)
    place = find_member(disk_query.disk_path(old), new_disk.path, sets)
    group, member = place
    peer = disk_query.read_disk(select_partition_source_disk(group, member))
    slots = disk_query.read_partition_table(peer.path)
    check_new_disk(new_disk, peer, slots, wipe=wipe)
    check_unused_by_guests(new_disk.path)
    esps = config.load().boot.esps
    old_esp = disk_query.read_disk(member.disk).esp if member.disk else _lost(esps)
    return plan_replace(place, new_disk, slots, esps, old_esp, _volume_id())


def _with_users(disk: Disk, sets: tuple[DiskArray, ...]) -> Disk:
    names = [group.name for group in sets for m in group.members if m.disk == disk.path]
    return replace(disk, used_by=(*disk.used_by, *names))


def _lost(esps: tuple[str, ...]) -> str:
    """Return the UUID of the missing EFI system partition, or an empty string."""
    return next((uuid for uuid in esps if find_esp(uuid) is None), "")


def _volume_id() -> str:
    return f"{secrets.token_hex(2)}-{secrets.token_hex(2)}".upper()
