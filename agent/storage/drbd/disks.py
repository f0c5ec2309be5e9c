"""Checks and prepares this node's disk for a mirror."""

from __future__ import annotations

from dataclasses import dataclass

from agent.cluster.names import local_node_name
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.node import drbd as node_drbd
from agent.node.disk import query as disk_query
from agent.node.disk.devices import wait_for_devices
from agent.node.disk.execute import read_device_size, write_single_partition
from agent.node.disk.model import Disk
from agent.node.disk.wipe import zero_ends
from agent.node.encryption import devices, keyring
from agent.node.encryption.names import HEADER_KIB
from agent.storage.ceph.databases import list_databases
from agent.storage.ceph.disks import is_ceph_disk
from agent.storage.drbd.state import list_mirrors_on
from agent.storage.new_partitions import encrypt_partition, explain_change, list_arrays_on
from agent.storage.partitions import PARTITIONS, is_on_disk, locate_data
from agent.storage.users import load_users

# DRBD's bitmap has one bit for each 4 KiB.
BITMAP_RATIO = 8 * 4096
# The partition table, a LUKS header and DRBD's activity log.
OVERHEAD_MIB = 4 + (HEADER_KIB >> 10)


@dataclass(frozen=True)
class CheckedDisk:
    """A disk that may be erased. `diskseq` changes if another disk takes its name."""

    disk: Disk
    diskseq: str

    @property
    def capacity_mib(self) -> int:
        return compute_capacity(self.disk.sectors * self.disk.sector_bytes)


def compute_capacity(size: int) -> int:
    """Return the MiB of the largest mirror that fits on a disk with so many bytes. Pure."""
    return ((size - size // BITMAP_RATIO) >> 20) - OVERHEAD_MIB


def check_disk(name: str, *, wipe: bool, replaces: str = "") -> CheckedDisk:
    """Raise SlipwayError unless a disk may be erased. It may have the partition `replaces`."""
    path = disk_query.disk_path(name)
    diskseq, disk = disk_query.read_kernel_diskseq(path), disk_query.read_disk(path)
    users = list_arrays_on(path)
    users += ["Ceph"] if is_ceph_disk(path) or list_databases(path) else []
    if not (replaces and is_on_disk(replaces, path)):
        users += [*disk.used_by, *list_mirrors_on(path)]
    if users:
        raise _refuse(path, f"the disk is in use: {', '.join(users)}")
    load_users().check_unused(path)
    if disk.sectors * disk.sector_bytes < node_drbd.MIN_DISK_BYTES:
        raise _refuse(path, "a mirror needs disks of 1 GiB or more")
    if disk.contents and not wipe:
        what = f"the disk contains data: {', '.join(disk.contents)}"
        raise _refuse(path, what, "To erase it, add --wipe.")
    return CheckedDisk(disk, diskseq)


def _refuse(path: str, reason: str, hint: str | None = None) -> SlipwayError:
    where = f"{local_node_name()}:{path}"
    return SlipwayError(reason, where=where, hint=hint, code=ErrorCode.CONFLICT)


def erase_disk(checked: CheckedDisk) -> str:
    """Give the disk one partition with a blank copy, and return its UUID. Raises SlipwayError."""
    if reason := explain_change(checked.disk, checked.diskseq):
        raise _refuse(checked.disk.path, reason)
    uuid = write_single_partition(checked.disk, node_drbd.PARTITION_TYPE, "slipway-drbd")
    erase_partition(uuid)
    return uuid


def erase_partition(uuid: str) -> None:
    """Write DRBD's metadata for a blank copy, in a new container if the node is encrypted."""
    wait_for_devices([str(PARTITIONS / uuid)])
    partition, data = str((PARTITIONS / uuid).resolve()), str(locate_data(uuid))
    if keyring.is_encrypted():
        with keyring.lock_keyring() as keys:
            devices.close_containers([partition])
            encrypt_partition(uuid, "drbd", keys)
    zero_ends(data, 0, read_device_size(data))
    run(["drbdmeta", "--force", "-", "v08", data, "internal", "create-md"])
