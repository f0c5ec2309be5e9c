"""ZFS pools and datasets."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from agent.core.process import run
from installer.plan.storage_actions import (
    CreateDataset,
    CreateZpool,
    ExportZpool,
    RenameOldZpool,
    SetZpoolProperty,
)


def rename_old_zpool(action: RenameOldZpool, target: Path) -> None:
    """Rename an old pool by importing it under the new name, without mounting its datasets."""
    run(["zpool", "import", "-f", "-N", "-o", "cachefile=none", action.guid, action.new_name])
    run(["zpool", "export", action.new_name])


def create_zpool(action: CreateZpool, target: Path) -> None:
    """Create a pool, even if its disks differ in size."""
    options = [*_options("-o", action.properties), *_options("-O", action.dataset_properties)]
    run(["zpool", "create", "-f", *options, action.name, *action.vdevs])


def create_dataset(action: CreateDataset, target: Path) -> None:
    """Create a dataset without mounting it."""
    run(["zfs", "create", "-u", *_options("-o", action.properties), action.name])


def set_zpool_property(action: SetZpoolProperty, target: Path) -> None:
    run(["zpool", "set", f"{action.name}={action.value}", action.pool])


def export_zpool(action: ExportZpool, target: Path) -> None:
    """Export a pool, so that the node can import it without force."""
    run(["zpool", "export", action.pool])


def _options(flag: str, properties: Mapping[str, str]) -> list[str]:
    return [word for name, value in properties.items() for word in (flag, f"{name}={value}")]
