"""The steps that Ceph and mirrors share when they take a whole disk."""

from __future__ import annotations

from agent.core.process import run
from agent.node.disk import query as disk_query
from agent.node.disk.arrays import list_arrays
from agent.node.disk.model import Disk
from agent.node.encryption import devices
from agent.node.encryption.keyring import Keyring
from agent.node.encryption.names import format_pool_label
from agent.storage.partitions import PARTITIONS


def list_arrays_on(disk: str) -> list[str]:
    """Return the names of the arrays and pools that have a member on a disk."""
    return [group.name for group in list_arrays() for x in group.members if x.disk == disk]


def explain_change(disk: Disk, diskseq: str) -> str:
    """Return "" unless a disk was used since its check, or another disk has taken its name."""
    now = disk_query.read_kernel_diskseq(disk.path), disk_query.read_disk(disk.path)
    if now == (diskseq, disk):
        return ""
    return "the disk has changed since it was checked; nothing was written"


def read_sector_size(uuid: str) -> int:
    """Return the bytes of a partition's logical sector."""
    return int(run(["blockdev", "--getss", (PARTITIONS / uuid).resolve()]).stdout)


def encrypt_partition(uuid: str, purpose: str, keys: Keyring) -> None:
    """Overwrite a partition with an open container, which has the same UUID."""
    label = format_pool_label(keys.label, f"{purpose}-{uuid[:8]}")
    partition = str((PARTITIONS / uuid).resolve())
    devices.format_luks_device(partition, uuid, label, read_sector_size(uuid), keys)
