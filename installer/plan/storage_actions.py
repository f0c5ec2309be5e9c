"""The plan's storage actions, from wiping the disks to mounting the target."""

from __future__ import annotations

from typing import Literal

from agent.core.model import Model

# GPT partition types by the names that sfdisk and systemd use for them, and those of storages.
PartitionType = Literal["bios-boot", "esp", "lvm", "raid", "zfs", "linux", "ceph", "drbd"]


class Partition(Model):
    """One GPT partition; sectors are the disk's logical sectors, both ends inclusive."""

    number: int
    name: str
    type: PartitionType
    first_sector: int
    last_sector: int
    device: str


class DetachPaths(Model):
    """Make the kernel forget these paths to a LUN, so that every tool sees the LUN once."""

    kind: Literal["detach-paths"] = "detach-paths"
    wwn: str
    devices: tuple[str, ...]


class WipeDisk(Model):
    """Erase all signatures at both ends of the disk and of its partitions.

    `serial` and `size_bytes` are verified again before the first write, because a kernel name may
    refer to another device than at planning time.
    """

    kind: Literal["wipe-disk"] = "wipe-disk"
    device: str
    serial: str
    size_bytes: int
    partitions: tuple[str, ...] = ()


class PartitionDisk(Model):
    """Write a new GPT. The last partition is named `mark` until the installation has finished."""

    kind: Literal["partition-disk"] = "partition-disk"
    device: str
    partitions: tuple[Partition, ...]
    mark: str = ""


class SetPartitionName(Model):
    """Give a partition its final name. The last such action completes the installation."""

    kind: Literal["name-partition"] = "name-partition"
    device: str
    number: int
    name: str


class RenameOldVolumeGroup(Model):
    """Rename a volume group on unselected disks whose name the new storage needs."""

    kind: Literal["retire-volume-group"] = "retire-volume-group"
    uuid: str
    new_name: str


class RenameOldZpool(Model):
    """Rename a ZFS pool on unselected disks whose name the new storage needs."""

    kind: Literal["retire-zpool"] = "retire-zpool"
    guid: str
    new_name: str


class CreateRaid(Model):
    """Create an md array over these devices."""

    kind: Literal["create-raid"] = "create-raid"
    device: str
    name: str
    level: Literal["raid1"] = "raid1"
    members: tuple[str, ...]


class CreateContainer(Model):
    """Create a LUKS2 container with the node's keys, and open it as /dev/mapper/luks-UUID."""

    kind: Literal["create-container"] = "create-container"
    device: str
    uuid: str
    label: str
    sector_bytes: int


class CreateVolumeGroup(Model):
    """Make the devices LVM physical volumes and join them to one volume group."""

    kind: Literal["create-volume-group"] = "create-volume-group"
    name: str
    devices: tuple[str, ...]


class CreateLogicalVolume(Model):
    kind: Literal["create-logical-volume"] = "create-logical-volume"
    group: str
    name: str
    size_kib: int


class CreateThinPool(Model):
    """Create a thin pool. `size_kib` is its data; LVM allocates `metadata_kib` twice (one
    spare).
    """

    kind: Literal["create-thin-pool"] = "create-thin-pool"
    group: str
    name: str
    size_kib: int
    metadata_kib: int


class CreateZpool(Model):
    """Create a ZFS pool. `vdevs` are arguments of zpool create: ("mirror", "/dev/…-part3", …)."""

    kind: Literal["create-zpool"] = "create-zpool"
    name: str
    vdevs: tuple[str, ...]
    properties: dict[str, str]
    dataset_properties: dict[str, str]


class CreateDataset(Model):
    kind: Literal["create-dataset"] = "create-dataset"
    name: str
    properties: dict[str, str] = {}


class SetZpoolProperty(Model):
    kind: Literal["set-zpool-property"] = "set-zpool-property"
    pool: str
    name: str
    value: str


class ExportZpool(Model):
    kind: Literal["export-zpool"] = "export-zpool"
    pool: str


class MakeFilesystem(Model):
    """Create a file system. `options` are additional arguments for mkfs."""

    kind: Literal["make-filesystem"] = "make-filesystem"
    filesystem: Literal["ext4", "xfs", "vfat", "btrfs"]
    devices: tuple[str, ...]
    uuid: str = ""
    options: tuple[str, ...] = ()


class MakeSwap(Model):
    kind: Literal["make-swap"] = "make-swap"
    device: str


class CreateSubvolume(Model):
    """Create a btrfs subvolume. `path` is relative to the target."""

    kind: Literal["create-subvolume"] = "create-subvolume"
    path: str


class Mount(Model):
    """Mount the device below the target; path "/" is the target itself."""

    kind: Literal["mount"] = "mount"
    device: str
    path: str
    filesystem: str
    options: tuple[str, ...] = ()


class StoragePreflight(Model):
    """Preflight: load the modules and run the `tried` actions on files, before any disk is used."""

    kind: Literal["try-storage"] = "try-storage"
    modules: tuple[str, ...]
    tried: tuple[MakeFilesystem | CreateZpool, ...]


StorageAction = (
    StoragePreflight
    | DetachPaths
    | WipeDisk
    | PartitionDisk
    | SetPartitionName
    | RenameOldVolumeGroup
    | RenameOldZpool
    | CreateRaid
    | CreateVolumeGroup
    | CreateLogicalVolume
    | CreateThinPool
    | CreateZpool
    | CreateDataset
    | SetZpoolProperty
    | ExportZpool
    | MakeFilesystem
    | MakeSwap
    | CreateSubvolume
    | Mount
)
