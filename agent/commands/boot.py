"""`slipway boot`: check and update the boot files on the system disks."""

from __future__ import annotations

import argparse

from agent.commands.calls import add_node_option, call_operation
from agent.commands.parsers import Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.node.boot import operations


def add_parser(commands: Subcommands) -> None:
    """Add `boot` to the command line."""
    actions = add_command_group(
        commands,
        "boot",
        "check and update the boot files on the system disks",
        "Check and update the kernel and boot loader on each system disk.",
        "slipway boot status",
    )
    parser = add_command(
        actions,
        "status",
        "show which disks the node can boot from",
        "Show whether the boot files on each system disk are current. The exit status is 1 if a "
        "disk is missing or outdated.",
        "slipway boot status",
    )
    add_node_option(parser)
    set_handler(parser, show_status)
    parser = add_command(
        actions,
        "sync",
        "update the boot files on every disk",
        "Copy the current kernels and boot loader to the EFI system partition of every system "
        "disk. Kernel updates run this automatically.",
        "slipway boot sync",
    )
    set_handler(parser, sync_boot_files)


def show_status(_: argparse.Namespace) -> int:
    """Print one line per disk. Return 1 if a disk is missing or outdated."""
    status = call_operation(_, operations.read_boot_status, Request())
    for esp in status.esps:
        print(f"{esp.disk or '-':<14} {esp.uuid:<10} {esp.state}")
    print("kernels: " + ", ".join(status.kernels))
    return 0 if all(esp.state == operations.UP_TO_DATE for esp in status.esps) else 1


def sync_boot_files(_: argparse.Namespace) -> int:
    """Update every EFI system partition."""
    call_operation(_, operations.sync_esps, Request())
    return 0
