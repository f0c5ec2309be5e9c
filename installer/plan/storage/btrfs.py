"""Plan the btrfs layouts: the root file system, or a data pool."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

from agent.node.storage import Directory
from agent.storage.data_pools import DATA_POOLS
from installer.answers.disks import BtrfsOptions
from installer.inventory.model import Disk
from installer.plan.model import Unmount
from installer.plan.storage.layout import StorageLayout, derive_uuid
from installer.plan.storage.partitions import (
    disk_limit_kib,
    plan_data_partitions,
    plan_system_partitions,
)
from installer.plan.storage.raid import check_disk_count
from installer.plan.storage_actions import (
    CreateSubvolume,
    MakeFilesystem,
    Mount,
    Partition,
)

ROOT_SUBVOLUME = "@"
GUESTS_DIR = "/var/lib/slipway/guests"


def plan_btrfs(disks: Sequence[Disk], options: BtrfsOptions) -> StorageLayout:
    """Plan the root file system in the subvolume "@". Raises SlipwayError for too few disks."""
    check_disk_count(options.raid, disks, "disk-setup.btrfs")
    limit = disk_limit_kib(options.hdsize, disks)
    partitions = {disk.path: plan_system_partitions(disk, "linux", limit) for disk in disks}
    uuid = derive_uuid(disks, "root")
    device = partitions[disks[0].path][-1].device
    mount_options = (f"subvol={ROOT_SUBVOLUME}", *_mount_options(options))
    return StorageLayout(
        partitions=partitions,
        create=(
            _mkfs_action(disks, partitions, options, uuid),
            Mount(device=device, path="/", filesystem="btrfs"),
            CreateSubvolume(path=f"/{ROOT_SUBVOLUME}"),
            Unmount(),
            Mount(device=device, path="/", filesystem="btrfs", options=mount_options),
            CreateSubvolume(path=GUESTS_DIR),
        ),
        guests=Directory(path=Path(GUESTS_DIR)),
        summary=f"btrfs {_describe(disks, options)}",
        kernel_root=(f"root=UUID={uuid}", f"rootflags={','.join(mount_options)}"),
        fstab=((f"UUID={uuid}", "/", "btrfs", ",".join(mount_options), 0, 0),),
    )


def plan_btrfs_data(
    name: str, disks: Sequence[Disk], options: BtrfsOptions, where: str
) -> StorageLayout:
    """Plan a data pool with its own mount point. Raises SlipwayError for too few disks."""
    check_disk_count(options.raid, disks, where)
    limit = disk_limit_kib(options.hdsize, disks)
    partitions = {disk.path: plan_data_partitions(disk, "linux", limit) for disk in disks}
    uuid = derive_uuid(disks, name)
    path = f"{DATA_POOLS}/{name}"
    # With nofail, the node still boots if the pool's disks are missing.
    mount_options = ("nofail", *_mount_options(options))
    return StorageLayout(
        partitions=partitions,
        create=(_mkfs_action(disks, partitions, options, uuid),),
        guests=Directory(path=Path(path)),
        summary=f"pool {name}: btrfs {_describe(disks, options)}",
        fstab=((f"UUID={uuid}", path, "btrfs", ",".join(mount_options), 0, 0),),
    )


def _mkfs_action(
    disks: Sequence[Disk],
    partitions: Mapping[str, tuple[Partition, ...]],
    options: BtrfsOptions,
    uuid: str,
) -> MakeFilesystem:
    # On a single disk, mkfs.btrfs keeps two copies of the metadata by default.
    level = ("--data", options.raid, "--metadata", options.raid) if len(disks) > 1 else ()
    devices = tuple(partitions[disk.path][-1].device for disk in disks)
    return MakeFilesystem(filesystem="btrfs", devices=devices, uuid=uuid, options=level)


def _mount_options(options: BtrfsOptions) -> tuple[str, ...]:
    chosen = []
    if options.compress != "off":
        chosen.append("compress" if options.compress == "on" else f"compress={options.compress}")
    # Without this option, a file system that has lost a disk cannot be mounted.
    if options.raid != "raid0":
        chosen.append("degraded")
    return tuple(chosen)


def _describe(disks: Sequence[Disk], options: BtrfsOptions) -> str:
    return f"{options.raid} on {', '.join(disk.path for disk in disks)}"
