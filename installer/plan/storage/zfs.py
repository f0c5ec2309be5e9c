"""Plan the ZFS layouts: the root pool, or a data pool."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from agent.node.storage import Zfs
from installer.answers.disks import ZfsOptions, ZfsRaid
from installer.inventory.model import Disk
from installer.plan.storage.layout import StorageLayout, derive_uuid, stable_partition_path
from installer.plan.storage.partitions import (
    disk_limit_kib,
    plan_data_partitions,
    plan_system_partitions,
)
from installer.plan.storage.raid import (
    check_disk_count,
    check_even_disk_count,
    check_similar_sizes,
    pair_disks,
    split_into_vdevs,
)
from installer.plan.storage_actions import (
    CreateDataset,
    CreateZpool,
    ExportZpool,
    Mount,
    Partition,
    SetZpoolProperty,
)

ROOT_POOL = "rpool"
ROOT_DATASET = f"{ROOT_POOL}/ROOT/slipway"
GUESTS_DATASET = f"{ROOT_POOL}/data"


def plan_zfs(disks: Sequence[Disk], options: ZfsOptions) -> StorageLayout:
    """Plan the root pool, rpool. Raises SlipwayError if the disks do not suit the RAID level."""
    limit = disk_limit_kib(options.hdsize, disks)
    partitions = {disk.path: plan_system_partitions(disk, "zfs", limit) for disk in disks}
    return StorageLayout(
        partitions=partitions,
        create=(
            _zpool(ROOT_POOL, disks, partitions, options, "disk-setup.zfs"),
            CreateDataset(name=f"{ROOT_POOL}/ROOT", properties={"mountpoint": "none"}),
            # The initrd mounts the root dataset by name. With noauto, no other root dataset is
            # mounted.
            CreateDataset(name=ROOT_DATASET, properties={"mountpoint": "/", "canmount": "noauto"}),
            CreateDataset(name=GUESTS_DATASET),
            SetZpoolProperty(pool=ROOT_POOL, name="bootfs", value=ROOT_DATASET),
            Mount(device=ROOT_DATASET, path="/", filesystem="zfs", options=("zfsutil",)),
        ),
        finish=(ExportZpool(pool=ROOT_POOL),),
        guests=Zfs(dataset=GUESTS_DATASET),
        summary=f"ZFS {_describe(disks, options)}",
        kernel_root=(f"root=ZFS={ROOT_DATASET}", "boot=zfs"),
    )


def plan_zfs_data(
    name: str, disks: Sequence[Disk], options: ZfsOptions, where: str
) -> StorageLayout:
    """Plan a data pool. Raises SlipwayError if the disks do not suit the RAID level."""
    limit = disk_limit_kib(options.hdsize, disks)
    partitions = {disk.path: plan_data_partitions(disk, "zfs", limit) for disk in disks}
    return StorageLayout(
        partitions=partitions,
        create=(_zpool(name, disks, partitions, options, where),),
        finish=(ExportZpool(pool=name),),
        guests=Zfs(dataset=name),
        summary=f"pool {name}: ZFS {_describe(disks, options)}",
    )


def format_host_id_parameter(disks: Sequence[Disk]) -> str:
    """Return the kernel parameter that sets the host ID, which ZFS writes to its pools.

    Only the same host can import a pool that was not exported. The ID must therefore be unique and
    must not change with the initrd. The kernel parameter overrides any /etc/hostid.
    """
    host_id = int(derive_uuid(disks, "host id")[:8], 16)
    # ZFS treats 0 as no host ID.
    return f"spl.spl_hostid={host_id or 1:#010x}"


def group_into_vdevs(
    level: ZfsRaid, disks: Sequence[Disk], where: str, width: int | None = None
) -> list[tuple[str, list[Disk]]]:
    """Return the pool's vdevs, each as its zpool keyword ("" for plain disks) and its disks.

    Args:
        width: The number of disks in each vdev, if the answer file sets it.

    Raises:
        SlipwayError: The number of disks is wrong, or the disks of a vdev differ in size.
    """
    check_disk_count(level, disks, where)
    if level == "raid0":
        return [("", list(disks))]
    groups: list[Sequence[Disk]] = [disks]
    if width:
        groups = split_into_vdevs(disks, width, where)
    elif level == "raid10":
        check_even_disk_count(disks, where)
        groups = list(pair_disks(disks))
    for group in groups:
        check_similar_sizes(group, where)
    vdev_type = level.replace("-", "") if level.startswith("raidz") else "mirror"
    return [(vdev_type, list(group)) for group in groups]


def _zpool(
    name: str,
    disks: Sequence[Disk],
    partitions: Mapping[str, tuple[Partition, ...]],
    options: ZfsOptions,
    where: str,
) -> CreateZpool:
    vdevs: list[str] = []
    for vdev_type, group in group_into_vdevs(options.raid, disks, where, options.vdev_width):
        vdevs += [vdev_type] if vdev_type else []
        vdevs += [stable_partition_path(disk, partitions[disk.path][-1]) for disk in group]
    properties = {
        "atime": "on",
        "relatime": "on",
        "compression": options.compress,
        # systemd's journal uses ACLs, which are faster when they are stored in the inode.
        "acltype": "posix",
        "xattr": "sa",
        # The root dataset of the pool is never mounted. Its children inherit their mount points
        # from it.
        "mountpoint": f"/{name}",
        "canmount": "off",
    }
    if options.checksum != "on":
        properties["checksum"] = options.checksum
    if options.copies != 1:
        properties["copies"] = str(options.copies)
    return CreateZpool(
        name=name,
        vdevs=tuple(vdevs),
        properties={"ashift": str(options.ashift), "cachefile": "none"},
        dataset_properties=properties,
    )


def _describe(disks: Sequence[Disk], options: ZfsOptions) -> str:
    width = f" with {options.vdev_width} disks per vdev" if options.vdev_width else ""
    return f"{options.raid}{width} on {', '.join(disk.path for disk in disks)}"
