"""`slipway boot`: check and update the boot files on the system disks."""

from __future__ import annotations

import argparse
from pathlib import Path

from agent.commands.parsers import Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.node import config
from agent.node.boot.esp import (
    Esp,
    boot_sector_is_current,
    find_esp,
    mount_esp,
    plan_esp_changes,
    update_esp,
)
from agent.node.boot.kernels import installed_kernels, list_bootable_kernels
from agent.node.boot.layout import esp_files

ROOT = Path("/")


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
    node = config.load()
    kernels = _kernels(node)
    all_current = True
    for uuid in node.boot.esps:
        esp = find_esp(uuid)
        state = "missing" if esp is None else _state(esp, kernels, node.boot.kernel_parameters)
        all_current = all_current and state == "up to date"
        print(f"{esp.disk if esp else '-':<14} {uuid:<10} {state}")
    print("kernels: " + ", ".join(kernels))
    return 0 if all_current else 1


def _kernels(node: config.NodeConfig) -> list[str]:
    """Return the kernels for the boot menu, and report those that are omitted."""
    kernels = list_bootable_kernels(ROOT, node.boot.kernel_parameters)
    for version in sorted(set(installed_kernels(ROOT)).difference(kernels)):
        print(f"slipway boot: Linux {version} is left out: its initrd has no ZFS")
    return kernels


def _state(esp: Esp, kernels: list[str], parameters: tuple[str, ...]) -> str:
    with mount_esp(esp) as folder:
        actions = plan_esp_changes(esp_files(kernels, parameters, esp.uuid), folder, ROOT)
        boot_sector = boot_sector_is_current(esp, folder, ROOT)
    if actions:
        return f"{len(actions)} files behind; run: slipway boot sync"
    return "up to date" if boot_sector else "boot sector behind; run: slipway boot sync"


def sync_boot_files(_: argparse.Namespace) -> int:
    """Update every EFI system partition; a missing one is reported and skipped.

    Raises SlipwayError if all of them are missing.
    """
    node = config.load()
    kernels = _kernels(node)
    found = 0
    for uuid in node.boot.esps:
        esp = find_esp(uuid)
        if esp is None:
            print(f"slipway boot: the EFI system partition {uuid} is missing, and left out")
            continue
        found += 1
        changes = update_esp(esp, kernels, node.boot.kernel_parameters, ROOT)
        print(f"slipway boot: {esp.disk}: {changes or 'no'} changes")
    if not found:
        raise SlipwayError(
            "none of the node's EFI system partitions was found",
            where=str(config.PATH),
            hint="List the partitions with: lsblk -o NAME,PARTTYPENAME,UUID",
        )
    return 0
