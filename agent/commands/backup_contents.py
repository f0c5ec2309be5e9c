"""`slipway backup files`, `extract` and `test`: what a guest's backup in a repository contains."""

from __future__ import annotations

import argparse
from pathlib import Path

from agent.backup.boot_test import RestoreTestRequest, boot_backup
from agent.backup.transfer import operations
from agent.commands.backup_repository import call_and_refresh
from agent.commands.calls import add_no_wait_option, add_node_option, call_operation
from agent.commands.output import (
    print_json,
)
from agent.commands.parsers import Subcommands, add_json_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request

PATH_HELP = "a VM's path begins with a partition, such as /vda1"


def add_parsers(actions: Subcommands) -> None:
    """Add the subcommands to `backup`."""
    parser = add_command(
        actions,
        "files",
        "list the files in a guest's backup",
        "List a directory in a guest's backup in a repository. The top directory of a VM has its "
        "disks, partitions and logical volumes.",
        "slipway backup files web /vda1/etc --from vault",
    )
    _add_backup(parser, operations.FilesRequest)
    add_json_option(parser)
    parser.add_argument(
        "path", metavar="PATH", nargs="?", default="/", help=f"directory; {PATH_HELP}"
    )
    add_node_option(parser)
    set_handler(parser, show_files)

    parser = add_command(
        actions,
        "extract",
        "copy one file out of a guest's backup",
        "Copy one file from a guest's backup in a repository to a new file on this node.",
        "slipway backup extract web /vda1/etc/fstab --from vault --output fstab",
    )
    _add_backup(parser, operations.ExtractRequest)
    parser.add_argument("path", metavar="PATH", help=f"file; {PATH_HELP}")
    parser.add_argument("--output", type=Path, required=True, metavar="FILE", help="the new file")
    set_handler(parser, extract_file, report="Extracted {path} to {output}.")

    parser = add_command(
        actions,
        "test",
        "boot a guest's backup as a restore test",
        "Restore a temporary copy of a guest from a repository, boot it without a network, and "
        "delete it. The exit status is 1 unless it comes up.",
        "slipway backup test web --from vault",
    )
    _add_backup(parser, RestoreTestRequest)
    add_node_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, run_restore_test, report="The restore test of {guest} has passed.")


def _add_backup(parser: argparse.ArgumentParser, request: type[Request]) -> None:
    parser.add_argument("guest", metavar="GUEST", help="name of the guest in the backup")
    add_request_options(parser, request)


def show_files(options: argparse.Namespace) -> int:
    """Print the names in a directory of a backup."""
    request = read_request(operations.FilesRequest, options, path=options.path)
    names = call_operation(options, operations.list_files, request)
    if getattr(options, "json", False):
        return print_json(names)
    for name in names:
        print(name)
    return 0


def extract_file(options: argparse.Namespace) -> int:
    """Copy one file out of a backup."""
    request = read_request(
        operations.ExtractRequest, options, path=options.path, output=options.output.absolute()
    )
    call_operation(options, operations.extract_file, request)
    return 0


def run_restore_test(options: argparse.Namespace) -> int:
    """Boot a backup. Raises SlipwayError unless it comes up."""
    return call_and_refresh(options, boot_backup, read_request(RestoreTestRequest, options))
