"""Translates between a container's disks and the keys rootfs, mpN and unusedN."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from itertools import count

from pydantic import TypeAdapter

from agent.api.errors import ApiError, invalid
from agent.api.guest_config import assign_unused_keys, blaming
from agent.api.lxc.grants import is_bind
from agent.api.properties import format_properties, parse_flag_property, parse_properties
from agent.api.sizes import format_size, parse_allocation, parse_size
from agent.api.volume_ids import LVM_ALIAS, STORAGE_NAME, format_disk_id, parse_volume_id
from agent.core.sizes import DECIMAL
from agent.guest_model.lxc.model import MIN_DISK_BYTES, ROOT_PATH, MountPath
from agent.guest_model.lxc.query import LOCAL_STORAGE
from agent.guests.container.model import ContainerDetails, DiskDetails
from agent.node.config import ZFS_POOL

ROOT_KEY = "rootfs"
OFF_KEYS = ("acl", "quota", "ro", "shared")
FREE_KEYS = ("backup", "replicate")
KEYS = (*OFF_KEYS, *FREE_KEYS, "size", "mp")
# For containers, all of these name the node's own guest storage.
OWN_STORAGES = frozenset((LOCAL_STORAGE, LVM_ALIAS, ZFS_POOL))


@dataclass(frozen=True)
class DiskOption:
    """The value of rootfs or mpN.

    Attributes:
        storage: The storage as the client has named it.
        volume: The name of an existing volume; empty for a new one.
        size: In bytes; 0 if it is not given.
        kept: The properties that are only read back.
    """

    storage: str
    volume: str
    size: int
    path: str
    kept: Mapping[str, str]

    def __str__(self) -> str:
        volume = self.volume or f"{self.size / (1 << 30):.10f}"
        values = {"volume": f"{self.storage}:{volume}", **self.kept}
        return format_properties(values, implied="volume")

    def names(self, disk: DiskDetails) -> bool:
        """Return whether this is the ID of the disk, or the request that has created it."""
        is_same = self.volume == disk.volume if self.volume else self.size == disk.size_bytes
        return is_same and self.has_storage_of(disk)

    def has_storage_of(self, disk: DiskDetails) -> bool:
        """Return whether the storage is that of the disk."""
        names = {self.storage, disk.storage_name}
        return len(names) == 1 or names <= OWN_STORAGES


def parse_disk(key: str, text: str, default_storage: str) -> DiskOption:
    """Parse the value of rootfs or mpN. Raises ApiError."""
    values = parse_properties(key, text, implied="volume", allowed=KEYS)
    for name in (*OFF_KEYS, *FREE_KEYS):
        if parse_flag_property(key, values, name, False) and name in OFF_KEYS:
            raise invalid(key, f"Slipway supports only {name}=0")
    source = values.pop("volume", "")
    if re.fullmatch(DECIMAL, source):
        source = f"{default_storage}:{source}"
    if key == ROOT_KEY and values.pop("mp", ROOT_PATH) != ROOT_PATH:
        raise invalid(key, "the root disk cannot have a mount point")
    with blaming(key):
        path = ROOT_PATH
        if key != ROOT_KEY:
            path = TypeAdapter(MountPath).validate_python(values.get("mp", ""))
        if allocation := parse_allocation(source):
            storage, size = allocation
            if size < MIN_DISK_BYTES or not re.fullmatch(STORAGE_NAME, storage):
                raise ValueError("a new disk needs a storage, and at least 64 MiB")
            return DiskOption(storage, "", size, path, values)
        volume = parse_volume_id(source)
    size = parse_size(key, values["size"]) if "size" in values else 0
    return DiskOption(volume.storage, volume.name, size, path, values)


def index_disks(details: ContainerDetails) -> dict[str, DiskDetails]:
    """Return all disks by key. A volume that no client has named gets the lowest free number."""
    by_path = {disk.path: disk for disk in details.disks if disk.path}
    found = {ROOT_KEY: by_path.pop(ROOT_PATH)}
    for key, text in details.spellings.items():
        option = _parse_spelling(key, text) if re.fullmatch("mp[0-9]+", key) else None
        if option and option.path in by_path:
            found[key] = by_path.pop(option.path)
    binds = [key for key, text in details.spellings.items() if is_bind(key, text)]
    free = (f"mp{n}" for n in count() if f"mp{n}" not in (*found, *binds))
    found |= dict(zip(free, by_path.values(), strict=False))
    detached = {disk.id: disk for disk in details.disks if not disk.path}
    return found | assign_unused_keys(detached, details.spellings)


def format_disk(key: str, disk: DiskDetails, vmid: int, spelled: str | None) -> str:
    """Describe a disk. The client's name of the storage and its options are kept while true."""
    option = _parse_spelling(key, spelled) if spelled and disk.path else None
    option = option if option and option.path == disk.path else None
    is_alias = option and option.has_storage_of(disk)
    storage = option.storage if option and is_alias else disk.storage_name or "unknown"
    volume = format_disk_id(storage, disk.volume, vmid)
    if not disk.path:
        return volume
    values = {"volume": volume, "mp": None if key == ROOT_KEY else disk.path}
    values |= option.kept if option else {}
    is_in_backups = parse_flag_property(key, option.kept if option else {}, "backup", True)
    if key != ROOT_KEY and is_in_backups != disk.backup:
        values["backup"] = str(int(disk.backup))
    if not (option and option.volume and option.size == disk.size_bytes):
        values["size"] = format_size(disk.size_bytes)
    return format_properties(values, implied="volume")


def spell_copies(source: ContainerDetails, storage: str) -> dict[str, str | None]:
    """Return the spellings of a clone's disks, with the client's name of their storage."""
    spellings: dict[str, str | None] = {}
    for key, disk in index_disks(source).items():
        if disk.path:
            old = _parse_spelling(key, source.spellings.get(key, ""))
            mount = {} if key == ROOT_KEY else {"mp": disk.path}
            kept = old.kept if old and old.path == disk.path else mount
            spellings[key] = str(DiskOption(storage, "", disk.size_bytes, disk.path, kept))
    return spellings


def _parse_spelling(key: str, text: str) -> DiskOption | None:
    with suppress(ApiError):
        return parse_disk(key, text, LOCAL_STORAGE)
    return None


def format_request_size(size: int) -> str:
    """Write a number of bytes as the operations on containers take it."""
    return f"{math.ceil(size / 1024)}K"
