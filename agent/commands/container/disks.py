"""The commands for a container's disks."""

from __future__ import annotations

import argparse

from agent.commands.calls import add_no_wait_option, call_change
from agent.commands.container.common import add_container_command, read_details, select_container
from agent.commands.output import (
    add_list_command,
    print_json,
    print_table,
)
from agent.commands.parsers import Subcommands, add_command_group
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_terminal import set_handler
from agent.core.sizes import format_bytes
from agent.guests.container import disks
from agent.guests.container.model import ContainerRequest


def add_parsers(container_actions: Subcommands) -> None:
    """Add `disk`."""
    actions = add_command_group(
        container_actions,
        "disk",
        "manage a container's disks",
        "Manage the root disk and the volumes of a container.",
        "slipway container disk resize web rootfs +4G",
    )
    parser = add_list_command(actions, "the disks of a container", list_disks, "web")
    parser.add_argument("name", metavar="NAME", help="name of the container")

    parser = add_container_command(
        actions,
        "add",
        "add a volume",
        "Add an empty volume. A running container mounts it at its next start.",
        "disk add web /srv 20G",
    )
    parser.add_argument("path", metavar="PATH", help="where the container mounts it")
    parser.add_argument("size", metavar="SIZE", help="such as 20G")
    add_request_options(parser, disks.AddDiskRequest)
    set_handler(parser, add_disk, report="Added volume {path} to container {name}.")

    description = "Enlarge a disk and its file system, also while the container runs."
    parser = _add_disk_command(actions, "resize", "enlarge a disk", description, "rootfs +4G")
    parser.add_argument("size", metavar="SIZE", help="the new size, or +SIZE to add that much")
    set_handler(parser, resize_disk, report="Resized disk {disk} of container {name}.")

    description = "Return the space of a container's deleted files to the storages of its disks."
    parser = add_container_command(
        actions, "trim", "free unused space", description, "disk trim web"
    )
    add_no_wait_option(parser)
    set_handler(parser, trim_disks, report="Trimmed the disks of container {name}.")

    description = "Copy a stopped container's disk to another storage, and delete the old disk."
    parser = _add_disk_command(actions, "move", "move a disk", description, "rootfs nas")
    parser.add_argument("storage", metavar="STORAGE", help="the new storage")
    add_request_options(parser, disks.MoveRequest)
    add_no_wait_option(parser)
    set_handler(parser, move_disk, report="Moved disk {disk} of container {name} to {storage}.")

    description = "Exclude a volume from backups, or include it again. A restore then lacks it."
    summary = "exclude a volume from backups"
    parser = _add_disk_command(actions, "set", summary, description, "/srv --no-backup")
    add_request_options(parser, disks.SetDiskRequest)
    set_handler(parser, change_disk, report="Changed disk {disk} of container {name}.")

    description = "Detach a volume from a stopped container. Its data is kept."
    parser = _add_disk_command(actions, "detach", "detach a volume", description, "/srv")
    set_handler(parser, detach_disk, report="Detached volume {disk} from container {name}.")

    description = "Attach a detached disk. A running container mounts it at its next start."
    parser = _add_disk_command(actions, "attach", "attach a disk", description, "disk1 /srv")
    parser.add_argument("path", metavar="PATH", help="where the container mounts it")
    set_handler(parser, attach_disk, report="Attached disk {disk} to container {name}.")

    description = "Delete a detached disk and its snapshots. This cannot be undone."
    parser = _add_disk_command(actions, "delete", "delete a detached disk", description, "disk1")
    set_handler(
        parser,
        delete_disk,
        question="Delete disk {disk} of container {name}?",
        report="Deleted disk {disk} of container {name}.",
    )


def _add_disk_command(
    actions: Subcommands, name: str, summary: str, description: str, example: str
) -> argparse.ArgumentParser:
    parser = add_container_command(
        actions, name, summary, description, f"disk {name} web {example}"
    )
    parser.add_argument(
        "disk", metavar="DISK", help="rootfs, the path of a volume, or the name of a detached disk"
    )
    return parser


def list_disks(options: argparse.Namespace) -> int:
    """Print the disks, including detached ones."""
    found = read_details(options).disks
    rows = (
        (x.id, format_bytes(x.size_bytes), "attached" if x.path else "detached", x.location)
        for x in found
    )
    return print_json(found) if options.json else print_table("DISK,SIZE,STATE,VOLUME", rows)


def add_disk(options: argparse.Namespace) -> int:
    """Add a volume."""
    request = read_request(disks.AddDiskRequest, options, path=options.path, size=options.size)
    return call_change(options, disks.add_disk, request)


def resize_disk(options: argparse.Namespace) -> int:
    """Enlarge a disk."""
    request = disks.ResizeRequest(**select_container(options), disk=options.disk, size=options.size)
    return call_change(options, disks.resize_disk, request)


def trim_disks(options: argparse.Namespace) -> int:
    """Free the unused space of all disks."""
    return call_change(options, disks.trim_disks, ContainerRequest(**select_container(options)))


def move_disk(options: argparse.Namespace) -> int:
    """Move a disk to another storage."""
    request = read_request(disks.MoveRequest, options, disk=options.disk, storage=options.storage)
    return call_change(options, disks.move_disk, request)


def change_disk(options: argparse.Namespace) -> int:
    """Exclude a volume from backups, or include it again."""
    request = read_request(disks.SetDiskRequest, options, disk=options.disk)
    return call_change(options, disks.change_disk, request)


def detach_disk(options: argparse.Namespace) -> int:
    """Detach a volume."""
    request = disks.DiskRequest(**select_container(options), disk=options.disk)
    return call_change(options, disks.detach_disk, request)


def attach_disk(options: argparse.Namespace) -> int:
    """Attach a detached disk."""
    request = disks.AttachRequest(**select_container(options), disk=options.disk, path=options.path)
    return call_change(options, disks.attach_disk, request)


def delete_disk(options: argparse.Namespace) -> int:
    """Delete a detached disk."""
    request = disks.DiskRequest(**select_container(options), disk=options.disk)
    return call_change(options, disks.delete_disk, request)
