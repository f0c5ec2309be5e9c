"""The capacity and usage of this node's storages."""

from __future__ import annotations

import os
import shutil
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.node import hypervisor
from agent.node.hypervisor import Pool
from agent.storage import luns, registry, states
from agent.storage.drbd.state import is_usable
from agent.storage.model import Drbd, SharedGroup, Storage, ZfsIscsi
from agent.storage.mounts import is_unmounted_storage
from agent.storage.reachability import is_dead_share
from agent.storage.thin import read_mounted_pool_usage
from agent.storage.zfs_server import ZfsServer


@dataclass(frozen=True)
class StorageUsage:
    """The usage of one storage.

    Attributes:
        kind: The configured type, or libvirt's pool type.
        capacity_bytes, used_bytes: Both are 0 while the storage is inactive. For a file system in a
            thin pool, they are the pool's values, but no more is free than in the file system.
            The metadata fields are then set too.
    """

    name: str
    kind: str
    in_use: bool
    where: str
    capacity_bytes: int
    used_bytes: int
    metadata_bytes: int = 0
    metadata_used_bytes: int = 0


def storage_usage() -> tuple[StorageUsage, ...]:
    """Read every pool and configured storage, sorted by name. Raises OSError, SlipwayError."""
    declared = registry.load()
    pools = {pool.name: pool for pool in hypervisor.list_pools()}
    found, in_thin_pools = [], read_mounted_pool_usage()
    for name in sorted({*declared, *pools}):
        storage, pool = declared.get(name), pools.get(name)
        kind = storage.kind if storage else pool.kind if pool else ""
        place = str(storage) if storage else pool.path if pool else ""
        in_use = pool is not None and pool.active and not is_unmounted_storage(name, storage)
        in_use = in_use and not is_dead_share(name)
        thin = in_thin_pools.get(Path(pool.path)) if pool and in_use and pool.path else None
        if name in states.list_connected_without_pool():
            in_use, amounts = True, (*_read_server_sizes(name, storage), 0, 0)
        elif pool and thin:
            used = max(thin.data_used, thin.data - shutil.disk_usage(pool.path).free)
            amounts = (thin.data, used, thin.metadata, thin.metadata_used)
        else:
            amounts = (*(read_pool_sizes(pool) if pool and in_use else (0, 0)), 0, 0)
        found.append(StorageUsage(name, kind, in_use, place, *amounts))
    return tuple(found)


def _read_server_sizes(name: str, storage: Storage | None) -> tuple[int, int]:
    """Return the capacity and used space of a storage without a pool; zeros if it is down."""
    with suppress(SlipwayError):
        if isinstance(storage, Drbd) and not is_usable(storage):
            return 0, 0
        if isinstance(storage, SharedGroup):
            return luns.read_group_sizes(storage)
        if isinstance(storage, ZfsIscsi):
            return ZfsServer(name, storage).read_sizes()
    return 0, 0


def read_pool_sizes(pool: Pool) -> tuple[int, int]:
    """Return a pool's capacity and used space in bytes. libvirt's values are stale until a refresh,
    so a pool of files is measured on its file system.
    """
    if not pool.path:
        return pool.capacity_bytes, pool.capacity_bytes - pool.available_bytes
    found = os.statvfs(pool.path)
    return found.f_blocks * found.f_frsize, (found.f_blocks - found.f_bfree) * found.f_frsize
