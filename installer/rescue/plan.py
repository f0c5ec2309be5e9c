"""Plan the actions that find and mount installed systems. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from agent.core.model import Model
from installer.inventory.model import Inventory

# The supported root file systems other than ZFS.
ROOT_FILESYSTEMS = ("ext4", "ext3", "xfs", "btrfs")
# The mount options that prevent journal replay, which `ro` alone does not.
NO_JOURNAL_REPLAY_OPTIONS = {
    "ext3": ("noload",),
    "ext4": ("noload",),
    "xfs": ("norecovery",),
    "btrfs": ("rescue=nologreplay",),
    "zfs": (),
}
# The Btrfs subvolumes that may hold a root: Slipway's and Debian's, openSUSE's, Fedora's, and the
# top level.
ROOT_SUBVOLUMES = ("@", "@rootfs", "@/.snapshots/1/snapshot", "root", "")
# The kernel file systems that a shell in an installed system needs.
BIND_MOUNT_DIRS = ("dev", "proc", "sys", "run")


class AssembleArrays(Model):
    """Assemble every md array that has enough members to start."""

    kind: Literal["assemble-arrays"] = "assemble-arrays"


class ActivateVolumes(Model):
    """Activate the logical volumes of all volume groups read-only.

    Attributes:
        device: If given, activate this logical volume's group read-write instead.
    """

    kind: Literal["activate-volumes"] = "activate-volumes"
    device: str = ""


class ImportPool(Model):
    """Import a ZFS pool without mounting its datasets.

    Attributes:
        device: One of the pool's devices.
        writable: Import the pool read-write. Otherwise its disks are not modified.
    """

    kind: Literal["import-pool"] = "import-pool"
    name: str
    device: str
    writable: bool = False


class MountRoot(Model):
    """Mount a root file system. For ZFS, `device` is the name of a dataset."""

    kind: Literal["mount-root"] = "mount-root"
    device: str
    filesystem: str
    options: tuple[str, ...] = ()


class MountOtherFilesystems(Model):
    """Mount the entries of the system's fstab and the other datasets of its pool."""

    kind: Literal["mount-rest"] = "mount-rest"
    pool: str = ""


class BindMount(Model):
    """Bind-mount a directory of the live system into the installed system."""

    kind: Literal["bind-folder"] = "bind-folder"
    folder: str


RescueAction = (
    AssembleArrays | ActivateVolumes | ImportPool | MountRoot | MountOtherFilesystems | BindMount
)


@dataclass(frozen=True)
class RootCandidate:
    """A possible root file system. `storage` describes its storage to the user."""

    device: str
    filesystem: str
    storage: str
    options: tuple[str, ...] = ()
    on_lvm: bool = False


class InstalledSystem(Model):
    """An installed system that rescue mode found.

    Attributes:
        options: The mount options of its root file system.
        place: Its mount point, or "" if it is not mounted.
        slipway: The system is a Slipway node.
    """

    name: str
    device: str
    storage: str
    options: str = ""
    place: str = ""
    slipway: bool = False


def plan_storage_activation(inventory: Inventory) -> Iterator[RescueAction]:
    """Plan the actions that make all arrays, volumes and pools readable without writing."""
    kinds = {content.kind for disk in inventory.disks for content in disk.contents}
    if "linux_raid_member" in kinds:
        yield AssembleArrays()
    if "LVM2_member" in kinds or "linux_raid_member" in kinds:
        yield ActivateVolumes()
    pools = {
        content.label: content.device
        for disk in inventory.disks
        for content in disk.contents
        if content.kind == "zfs_member" and content.label
    }
    for name, device in sorted(pools.items()):
        yield ImportPool(name=name, device=device)


def plan_unlocked_activation(lsblk: Sequence[Mapping[str, Any]]) -> Iterator[RescueAction]:
    """Like `plan_storage_activation`, for what is inside the open LUKS containers."""
    opened = [row for row in lsblk if row["type"] == "crypt"]
    if any(row["fstype"] == "LVM2_member" for row in opened):
        yield ActivateVolumes()
    pools = {row["label"]: row["path"] for row in opened if row["fstype"] == "zfs_member"}
    yield from (ImportPool(name=name, device=pools[name]) for name in sorted(x for x in pools if x))


def find_root_candidates(
    lsblk: Sequence[Mapping[str, Any]], datasets: Sequence[tuple[str, str]], altroot: str
) -> Iterator[RootCandidate]:
    """Yield the possible root file systems.

    Args:
        lsblk: Rows with the columns path, type, fstype and mountpoints.
        datasets: The name and mount point of each ZFS file system.
        altroot: The alternate root that the pools were imported with.
    """
    seen = set()
    for row in lsblk:
        if (
            row["path"] in seen
            or row["fstype"] not in ROOT_FILESYSTEMS
            or any(row["mountpoints"] or ())
        ):
            continue
        seen.add(row["path"])
        storage = f"{row['fstype']}, {row['type']}"
        for subvolume in ROOT_SUBVOLUMES if row["fstype"] == "btrfs" else ("",):
            options = (f"subvol={subvolume}",) if subvolume else ()
            yield RootCandidate(
                row["path"], row["fstype"], storage, options, on_lvm=row["type"] == "lvm"
            )
    for name, mount_point in datasets:
        if mount_point == altroot:
            yield RootCandidate(name, "zfs", "zfs")


def plan_mount(candidate: RootCandidate) -> Iterator[RescueAction]:
    """Plan the actions that mount an installed system with all its file systems."""
    pool = candidate.device.partition("/")[0] if candidate.filesystem == "zfs" else ""
    if pool:
        yield ImportPool(name=pool, device="", writable=True)
    if candidate.on_lvm:
        yield ActivateVolumes(device=candidate.device)
    yield _root(candidate)
    yield MountOtherFilesystems(pool=pool)
    for folder in BIND_MOUNT_DIRS:
        yield BindMount(folder=folder)


def plan_read_only_mount(candidate: RootCandidate) -> MountRoot:
    """Plan a read-only mount of the root alone, without replaying its journal."""
    root = _root(candidate)
    return root.model_copy(
        update={"options": (*root.options, "ro", *NO_JOURNAL_REPLAY_OPTIONS[root.filesystem])}
    )


def _root(candidate: RootCandidate) -> MountRoot:
    return MountRoot(
        device=candidate.device, filesystem=candidate.filesystem, options=candidate.options
    )
