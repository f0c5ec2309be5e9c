"""File systems, swap and mounts."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import Argument, run
from installer.plan.storage_actions import (
    CreateSubvolume,
    MakeFilesystem,
    MakeSwap,
    Mount,
)

# The non-interactive command of each mkfs, and its option for the file system's UUID.
MKFS_COMMANDS = {
    "ext4": ("mkfs.ext4", "-F", "-q"),
    "xfs": ("mkfs.xfs", "-f", "-q"),
    "vfat": ("mkfs.vfat",),
    "btrfs": ("mkfs.btrfs", "--force", "--quiet"),
}
UUID_OPTION = {"ext4": "-U", "vfat": "-i", "btrfs": "--uuid"}


def make_filesystem(action: MakeFilesystem, target: Path) -> None:
    uuid: list[str] = []
    if action.uuid:
        value = action.uuid.replace("-", "") if action.filesystem == "vfat" else action.uuid
        uuid = [UUID_OPTION[action.filesystem], value]
    run([*MKFS_COMMANDS[action.filesystem], *action.options, *uuid, *action.devices])


def make_swap(action: MakeSwap, target: Path) -> None:
    run(["mkswap", action.device])


def mount_filesystem(action: Mount, target: Path) -> None:
    """Mount the device below the target."""
    mount_point = target / action.path.lstrip("/")
    mount_point.mkdir(parents=True, exist_ok=True)
    options: list[Argument] = ["--options", ",".join(action.options)] if action.options else []
    run(["mount", "--types", action.filesystem, *options, action.device, mount_point])


def create_subvolume(action: CreateSubvolume, target: Path) -> None:
    """Create a btrfs subvolume in the target, with its parent directories."""
    path = target / action.path.lstrip("/")
    path.parent.mkdir(parents=True, exist_ok=True)
    run(["btrfs", "subvolume", "create", path])
