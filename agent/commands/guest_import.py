"""`slipway guest import`: creates a guest from the files of another system."""

from __future__ import annotations

import argparse
import sys
import textwrap
from pathlib import Path

from agent.commands.calls import add_no_wait_option, add_node_option, call_operation
from agent.commands.output import (
    print_json,
)
from agent.commands.parsers import Subcommands, add_dry_run_option, add_json_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.importing import operations
from agent.importing.request import ImportRequest


def add_import_parser(actions: Subcommands) -> None:
    """Add `import` to `slipway guest`."""
    parser = add_command(
        actions,
        "import",
        "import a guest from another system",
        "Create a guest from a Proxmox VE backup, an OVA, OVF or VMX file, or a disk image. The "
        "guest keeps its virtual hardware, UUID, MAC addresses and firewall rules. It stays "
        "stopped, also when its node boots. Every setting that is left out is listed.",
        "slipway guest import vzdump-qemu-100.vma.zst --storage local-zfs",
        "slipway guest import appliance.ova --bridge 'VM Network=vmbr1'",
    )
    parser.add_argument("file", type=Path, metavar="FILE", help="a file on the importing node")
    naming = parser.add_mutually_exclusive_group()
    naming.add_argument("--name", help="name of the guest; default: its name in the source")
    naming.add_argument(
        "--as",
        dest="copy",
        metavar="NAME",
        help="import a disconnected copy with a new UUID and MAC addresses",
    )
    add_request_options(parser, ImportRequest)
    parser.add_argument(
        "--bridge",
        action="append",
        default=[],
        metavar="[OLD=]NEW",
        help="connect the NICs on the network OLD, or all others, to this bridge; repeatable",
    )
    add_json_option(parser)
    add_node_option(parser)
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, import_guest)


def import_guest(options: argparse.Namespace) -> int:
    """Import a guest, and print what was left out."""
    request = read_request(
        ImportRequest,
        options,
        file=options.file.absolute(),
        name=options.copy if options.copy is not None else options.name,
        new_identity=options.copy is not None,
        bridges=dict(each.rpartition("=")[::2] for each in options.bridge),
    )
    result = call_operation(options, operations.import_guest, request)
    if options.json:
        return print_json(result)
    for line in result.commands:
        print(line)
    if result.left_out:
        text = f"Left out: {', '.join(result.left_out)}."
        lines = textwrap.wrap(text, 100, subsequent_indent="  ", break_on_hyphens=False)
        print(*lines, sep="\n", file=sys.stderr)
    for warning in result.warnings:
        print(f"Warning: {warning}", file=sys.stderr)
    if not options.explain:
        kind = "VM" if result.kind == "vm" else "container"
        start = f"slipway guest start {result.name}"
        print(f"Imported {kind} {result.name}. Stop the original, then run: {start}")
    return 0
