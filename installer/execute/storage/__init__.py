"""Executors of the storage actions. Each touches only the devices that its action names."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from agent.core.model import Model
from installer.execute.storage import (
    filesystems,
    lvm,
    multipath,
    partition,
    preflight,
    raid,
    wipe,
    zfs,
)
from installer.plan import storage_actions as actions

# The executor of each action type. It is called with the action and the target's root directory.
EXECUTORS: Mapping[type[Model], Callable[[Any, Path], None]] = {
    actions.StoragePreflight: preflight.run_storage_preflight,
    actions.DetachPaths: multipath.detach_paths,
    actions.WipeDisk: wipe.wipe_disk,
    actions.PartitionDisk: partition.partition_disk,
    actions.SetPartitionName: partition.set_partition_name,
    actions.RenameOldVolumeGroup: lvm.rename_old_volume_group,
    actions.RenameOldZpool: zfs.rename_old_zpool,
    actions.CreateRaid: raid.create_raid,
    actions.CreateVolumeGroup: lvm.create_volume_group,
    actions.CreateLogicalVolume: lvm.create_logical_volume,
    actions.CreateThinPool: lvm.create_thin_pool,
    actions.CreateZpool: zfs.create_zpool,
    actions.CreateDataset: zfs.create_dataset,
    actions.SetZpoolProperty: zfs.set_zpool_property,
    actions.ExportZpool: zfs.export_zpool,
    actions.MakeFilesystem: filesystems.make_filesystem,
    actions.MakeSwap: filesystems.make_swap,
    actions.CreateSubvolume: filesystems.create_subvolume,
    actions.Mount: filesystems.mount_filesystem,
}
