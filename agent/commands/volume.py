"""`slipway volume`: the volumes that belong to no guest."""

from __future__ import annotations

import argparse
from typing import Any

from agent.commands.calls import add_no_wait_option, add_node_option, call_change, call_operation
from agent.commands.output import print_json, print_table
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import RequestT
from agent.core.sizes import parse_size
from agent.guests import volumes


def add_parser(commands: Subcommands) -> None:
    """Add `volume` to the command line."""
    example = "slipway volume create nas/data 50G"
    description = "Manage independent volumes, which outlive every VM to which they are attached."
    actions = add_command_group(
        commands, "volume", "manage independent volumes", description, example
    )
    description = "List a storage's independent volumes, and the VMs that use them."
    parser = add_command(actions, "list", "list them", description, "slipway volume list nas")
    parser.add_argument("storage", metavar="STORAGE", help="name of the storage")
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_volumes)

    description = f"Create an empty volume. A short NAME becomes {volumes.PREFIX}NAME."
    parser = _add_change(actions, "create", "create a volume", description, example)
    parser.add_argument("size", metavar="SIZE", help="its size, such as 50G")
    set_handler(parser, create_volume, report="Created volume {volume}.")

    description = "Copy a volume within its storage. No guest should write to it meanwhile."
    example = "slipway volume copy nas/data data-old"
    parser = _add_change(actions, "copy", "copy a volume", description, example)
    parser.add_argument("new", metavar="NEW", help="name of the copy")
    set_handler(parser, copy_volume, report="Copied volume {volume}.")

    description = "Delete a volume that no guest uses. This cannot be undone."
    example = "slipway volume delete nas/data"
    parser = _add_change(actions, "delete", "delete a volume", description, example)
    question, report = "Delete volume {volume} with its data?", "Deleted volume {volume}."
    set_handler(parser, delete_volume, question=question, report=report)


def _add_change(actions: Subcommands, verb: str, *texts: str) -> argparse.ArgumentParser:
    parser = add_command(actions, verb, *texts)
    parser.add_argument("volume", metavar="STORAGE/NAME", help="the volume")
    add_node_option(parser)
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    return parser


def _read(model: type[RequestT], options: argparse.Namespace, **others: Any) -> RequestT:
    storage, _, name = options.volume.partition("/")
    if not name:
        raise SlipwayError("name the volume as STORAGE/NAME", code=ErrorCode.INVALID)
    return read_request(model, options, storage=storage, name=name, **others)


def show_volumes(options: argparse.Namespace) -> int:
    """Print a storage's independent volumes."""
    found = call_operation(
        options,
        volumes.list_volumes,
        read_request(volumes.ListRequest, options, storage=options.storage),
    )
    if options.json:
        return print_json(found)
    rows = (
        (f"{x.storage}/{x.name}", f"{x.size_bytes >> 20} MiB", " ".join(x.guests)) for x in found
    )
    return print_table("VOLUME,SIZE,GUESTS", rows)


def create_volume(options: argparse.Namespace) -> int:
    """Create a volume."""
    request = _read(volumes.CreateRequest, options, size_bytes=parse_size(options.size, 1 << 20))
    return call_change(options, volumes.create_volume, request)


def copy_volume(options: argparse.Namespace) -> int:
    """Copy a volume."""
    request = _read(volumes.CopyRequest, options, new=options.new.rpartition("/")[2])
    return call_change(options, volumes.copy_volume, request)


def delete_volume(options: argparse.Namespace) -> int:
    """Delete a volume."""
    return call_change(options, volumes.delete_volume, _read(volumes.VolumeRequest, options))
