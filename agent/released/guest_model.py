"""Functions of 0.2.0 that the guest model has replaced."""

from __future__ import annotations

from collections.abc import Iterable

from agent.definitions.disk_locations import VmDisk
from agent.node.storage import StorageKind
from agent.storage.sources import DeviceSource, is_stored_on


def is_on(name: str, storage: StorageKind, source: dict[str, str]) -> bool:
    """Return whether a disk, given by the attributes of its <source>, is on the storage."""
    path, pool = source.get("file") or source.get("dev", ""), source.get("pool", "")
    typed = DeviceSource(path, pool, source.get("protocol", ""), source.get("name", ""))
    return is_stored_on(name, storage, typed)


def media(disks: Iterable[VmDisk]) -> list[str]:
    """Return a phrase for each drive with a file that only this node has."""
    own = (disk for disk in disks if not disk.disk and not disk.shared)
    return [f"its drive {disk} has a file of this node" for disk in own]
