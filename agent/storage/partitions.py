"""The partitions that Ceph and mirrors know by their UUIDs."""

from __future__ import annotations

from pathlib import Path

from agent.node.encryption import keyring
from agent.node.encryption.names import format_mapping_path

PARTITIONS = Path("/dev/disk/by-partuuid")


def locate_data(uuid: str) -> Path:
    """Return the device with the data: the partition, or the container on it."""
    return Path(format_mapping_path(uuid)) if keyring.is_encrypted() else PARTITIONS / uuid


def is_on_disk(uuid: str, disk: str) -> bool:
    """Return whether a disk, such as /dev/sdb, has the partition."""
    return Path("/sys/block", Path(disk).name, (PARTITIONS / uuid).resolve().name).exists()
