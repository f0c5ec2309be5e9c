"""Combine the disk selection and the layouts of all pools into the storage plan."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from agent.core.errors import SlipwayError
from agent.node.boot.partition import esp_options
from agent.node.encryption.names import HEADER_KIB, format_pool_label
from agent.node.secure_boot import CERTIFICATE
from agent.node.storage import Zfs
from installer.answers.disks import DataPool, DiskSetup, LvmOptions
from installer.inventory.model import Disk, Inventory
from installer.plan.disk_selection import DiskSelection, disk_sort_key, select_disks
from installer.plan.install_marker import make_install_attempt_marker
from installer.plan.model import PlanAction, PlannedDisk, StoragePlan
from installer.plan.storage import lvm, zfs
from installer.plan.storage.btrfs import plan_btrfs, plan_btrfs_data
from installer.plan.storage.ceph import plan_ceph_partitions, summarize_ceph
from installer.plan.storage.drbd import plan_mirror_partition
from installer.plan.storage.encryption import (
    derive_root_label,
    encrypt_layout,
    encrypt_root_layout,
    summarize_encryption,
)
from installer.plan.storage.existing_storage import (
    check_no_active_bcache,
    find_existing_storage,
    plan_renames,
    reject_partly_selected_storage,
    reject_renames_on_unselected_disks,
)
from installer.plan.storage.layout import StorageLayout, derive_fat_volume_id
from installer.plan.storage.layout_warnings import collect_layout_warnings
from installer.plan.storage.multipath import find_lun
from installer.plan.storage.pool_names import check_pool_name
from installer.plan.storage.zfs_arc import calculate_arc_max_bytes
from installer.plan.storage_actions import MakeFilesystem, Partition, PartitionDisk, WipeDisk

# The partitions of each selected disk, by its path.
Tables = Mapping[str, tuple[Partition, ...]]


def plan_storage(
    setup: DiskSetup,
    wipe: str,
    inventory: Inventory,
    *,
    rename_old: bool = False,
    installation: str = "",
) -> StoragePlan:
    """Plan the node's disks.

    Args:
        wipe: The answer file's `wipe`.
        rename_old: The answer file's `rename-old-storage`.
        installation: The ID that marks the disks until the installation has finished.

    Raises:
        SlipwayError: The disks cannot be selected, or the layout does not fit on them.
    """
    lun = (
        find_lun(setup.disk_list[0], inventory.disks)
        if setup.multipath and setup.disk_list
        else None
    )
    if lun:
        inventory = lun.hide_other_paths(inventory)
        setup = setup.model_copy(update={"disk_list": (lun.name,)})
    choice = select_disks(setup, wipe, inventory, installation)
    header_kib = HEADER_KIB if setup.encryption else 0
    system = _plan_system(setup, choice.system, inventory.memory_mib, header_kib)
    local = {pool.pool_name: pool for pool in setup.data if pool.option_table}
    pools = {name: _plan_pool(pool, choice.data[name], header_kib) for name, pool in local.items()}
    label = derive_root_label(_list_disks(choice)) if setup.encryption else ""
    if label:
        system = encrypt_root_layout(system, choice.system, label, setup)
        pools = {
            name: encrypt_layout(layout, choice.data[name], format_pool_label(label, name))
            for name, layout in pools.items()
        }
    layouts = (system, *pools.values())
    ceph_disks = choice.data[setup.ceph.pool_name] if setup.ceph else ()
    tables = {device: table for layout in layouts for device, table in layout.partitions.items()}
    tables |= plan_ceph_partitions(ceph_disks, inventory.memory_mib)
    summaries = (*(x.summary for x in layouts), *summarize_ceph(ceph_disks, inventory.memory_mib))
    for name in (each.pool_name for each in setup.mirrors):
        (disk,) = choice.data[name]
        tables[disk.path] = (plan_mirror_partition(name, disk),)
        summaries += (f"DRBD on {disk.path} for the mirror {name}",)
    if setup.encryption:
        summaries += (summarize_encryption(setup.encryption, has_ceph=bool(ceph_disks)),)
    _check_modules(layouts, inventory)
    esps = tuple(_esp(disk, system) for disk in choice.system)
    plan = StoragePlan(
        disks=_planned_disks(choice, system, tables, inventory),
        prepare=tuple(_prepare(choice, layouts, tables, inventory, rename_old, installation)),
        finish=tuple(action for layout in layouts for action in layout.finish),
        kernel_root=(*system.kernel_root, *_host_id(choice, layouts)),
        fstab=tuple(line for layout in layouts for line in layout.fstab),
        esps=esps,
        guests=system.guests,
        data_pools={name: layout.guests for name, layout in pools.items()},
        zfs_arc_max_bytes=calculate_arc_max_bytes(inventory.memory_mib, _requested_arc_max(setup)),
        summary="\n".join(summaries),
        warnings=tuple(_collect_warnings(setup, choice, system, pools)),
    )
    return lun.add_to(plan) if lun else plan


def _list_disks(choice: DiskSelection) -> list[Disk]:
    return [*choice.system, *(disk for pool in choice.data.values() for disk in pool)]


def _collect_warnings(
    setup: DiskSetup, choice: DiskSelection, system: StorageLayout, pools: dict[str, StorageLayout]
) -> Iterator[str]:
    yield from collect_layout_warnings(setup, choice.system, system, "disk-setup")
    for pool in setup.data:
        if (name := pool.pool_name) in pools:
            where = f"disk-setup.data.{name}"
            yield from collect_layout_warnings(pool, choice.data[name], pools[name], where)


def _plan_system(
    setup: DiskSetup, disks: tuple[Disk, ...], memory_mib: int, header_kib: int
) -> StorageLayout:
    if setup.zfs:
        return zfs.plan_zfs(disks, setup.zfs)
    if setup.btrfs:
        return plan_btrfs(disks, setup.btrfs)
    filesystem: lvm.RootFilesystem = "xfs" if setup.filesystem == "xfs" else "ext4"
    return lvm.plan_lvm(disks, filesystem, setup.lvm or LvmOptions(), memory_mib, header_kib)


def _plan_pool(pool: DataPool, disks: tuple[Disk, ...], header_kib: int) -> StorageLayout:
    name = pool.pool_name
    where = f"disk-setup.data.{name}"
    check_pool_name(name, pool.layout, where)
    if pool.zfs:
        return zfs.plan_zfs_data(name, disks, pool.zfs, where)
    if pool.btrfs:
        return plan_btrfs_data(name, disks, pool.btrfs, where)
    return lvm.plan_lvm_data(name, disks, pool.lvm or LvmOptions(), where, header_kib)


def _check_modules(layouts: tuple[StorageLayout, ...], inventory: Inventory) -> None:
    has_zfs = any(isinstance(layout.guests, Zfs) for layout in layouts)
    if has_zfs and inventory.firmware.secure_boot and not inventory.firmware.site_modules:
        raise SlipwayError(
            "ZFS cannot be used: Secure Boot is enabled, and the server does not trust the "
            "key that ZFS is signed with",
            where="disk-setup",
            hint="Enrol the key, then confirm it at the next boot: mokutil --import "
            f"{CERTIFICATE}\n  Or add the certificate to the firmware's db, disable Secure "
            "Boot, or choose btrfs, ext4 or xfs.",
        )


def _host_id(choice: DiskSelection, layouts: tuple[StorageLayout, ...]) -> Iterator[str]:
    if any(isinstance(layout.guests, Zfs) for layout in layouts):
        yield zfs.format_host_id_parameter(choice.system)


def _requested_arc_max(setup: DiskSetup) -> int | None:
    tables = [table.zfs for table in (setup, *setup.data) if table.zfs]
    return next((table.arc_max for table in tables if table.arc_max is not None), None)


def _prepare(
    choice: DiskSelection,
    layouts: tuple[StorageLayout, ...],
    tables: Tables,
    inventory: Inventory,
    rename_old: bool,
    installation: str,
) -> Iterator[PlanAction]:
    """Yield the actions up to mounting the target. Renames come first, because they may fail."""
    disks = _list_disks(choice)
    paths = {disk.path for disk in disks}
    create = [action for layout in layouts for action in layout.create]
    sets = find_existing_storage(inventory)
    reject_partly_selected_storage(sets, paths)
    check_no_active_bcache(sets, paths)
    renamed = tuple(plan_renames(sets, paths, create))
    if not rename_old:
        reject_renames_on_unselected_disks(sets, renamed)
    yield from renamed
    yield from (_wipe(disk) for disk in disks)
    mark = make_install_attempt_marker(disks, installation)
    for device, partitions in tables.items():
        yield PartitionDisk(device=device, partitions=partitions, mark=mark)
    yield from (_make_esp(disk, layouts[0]) for disk in choice.system)
    yield from create


def _esp(disk: Disk, layout: StorageLayout) -> tuple[str, str, str]:
    device = next(part.device for part in layout.partitions[disk.path] if part.type == "esp")
    return disk.path, device, derive_fat_volume_id(disk)


def _make_esp(disk: Disk, layout: StorageLayout) -> PlanAction:
    _, device, volume_id = _esp(disk, layout)
    return MakeFilesystem(
        filesystem="vfat",
        devices=(device,),
        uuid=volume_id,
        options=esp_options(disk.logical_sector_bytes),
    )


def _wipe(disk: Disk) -> WipeDisk:
    return WipeDisk(
        device=disk.path,
        serial=disk.serial,
        size_bytes=disk.size_bytes,
        partitions=disk.partitions,
    )


def _planned_disks(
    choice: DiskSelection,
    system: StorageLayout,
    tables: Tables,
    inventory: Inventory,
) -> tuple[PlannedDisk, ...]:
    return tuple(
        PlannedDisk(
            path=disk.path,
            size_bytes=disk.size_bytes,
            logical_sector_bytes=disk.logical_sector_bytes,
            model=disk.model,
            serial=disk.serial,
            wwn=disk.wwn,
            contents=disk.contents,
            use=(
                "system"
                if disk.path in system.partitions
                else "data" if disk.path in tables else "untouched"
            ),
            reason=choice.reasons[disk.path],
            partitions=tables.get(disk.path, ()),
        )
        for disk in sorted(inventory.disks, key=disk_sort_key)
    )
