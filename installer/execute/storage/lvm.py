"""Volume groups, logical volumes and thin pools."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run
from installer.plan.storage_actions import (
    CreateLogicalVolume,
    CreateThinPool,
    CreateVolumeGroup,
    RenameOldVolumeGroup,
)

# The space for LVM's metadata on each device. With this size, data starts at 1 MiB.
METADATA_SIZE = "250k"
# The plan counts on this. By default LVM aligns to the disk's optimal I/O size, which is 16 or
# 32 MiB behind some controllers and costs extents that the thin pool needs.
DATA_ALIGNMENT = "1m"


def rename_old_volume_group(action: RenameOldVolumeGroup, target: Path) -> None:
    """Rename an old volume group, so that it is not mistaken for the node's."""
    run(["vgrename", action.uuid, action.new_name])


def create_volume_group(action: CreateVolumeGroup, target: Path) -> None:
    """Initialize the devices as physical volumes and create a volume group on them."""
    layout = ["--metadatasize", METADATA_SIZE, "--dataalignment", DATA_ALIGNMENT]
    run(["pvcreate", "--yes", "-ff", *layout, *action.devices])
    run(["vgcreate", action.name, *action.devices])


def create_logical_volume(action: CreateLogicalVolume, target: Path) -> None:
    """Create a logical volume, erasing old signatures in its space."""
    where = ["--name", action.name, "--size", f"{action.size_kib}k", action.group]
    run(["lvcreate", "--yes", "--wipesignatures", "y", *where])


def create_thin_pool(action: CreateThinPool, target: Path) -> None:
    """Create a thin pool with its metadata and the spare that LVM keeps for repairs."""
    sizes = ["--size", f"{action.size_kib}k", "--poolmetadatasize", f"{action.metadata_kib}k"]
    run(["lvcreate", "--yes", "--type", "thin-pool", "--name", action.name, *sizes, action.group])
