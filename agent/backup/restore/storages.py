"""Finds the storage to which a saved disk returns.

A backup is not trusted, so it can only choose among the storages that this node has. A disk from a
missing local storage goes to the node's own. One from shared storage would no longer fail over
there, so the user must choose, except for a copy.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import warn
from agent.guest_model.lxc import query as containers
from agent.guest_model.lxc.model import ContainerDisk, ContainerStorage, NamedStorage
from agent.guests.vm.disks.ownership import is_managed
from agent.node import config
from agent.storage import registry
from agent.storage.mounts import get_mount_name
from agent.storage.sources import DeviceSource
from agent.storage.volumes.query import DEFAULT_STORAGE, NodeStorages

# The protocols of the storages on which Slipway creates disks. Others lead to single LUNs.
POOL_PROTOCOLS = ("rbd", "gluster")


def find_vm_storage(
    storages: NodeStorages, target: str, source: DeviceSource, *, is_copy: bool
) -> str:
    """Return the storage for a VM's disk that had this source. Raises SlipwayError."""
    if not source.pool or source.pool in storages.pools:
        # An inactive pool would be mistaken for a missing one.
        pools = {name: replace(pool, active=True) for name, pool in storages.pools.items()}
        with _suggesting_another(target):
            volume = replace(storages, pools=pools).find_volume(source)
            if is_managed(volume):
                storages.get_active_pool(volume.storage)
                return volume.storage
    share = get_mount_name(source.path)
    if share in storages.configured:
        return share
    was_shared = bool(share) or source.protocol in POOL_PROTOCOLS
    _report_missing(target, share or str(source), must_choose=was_shared and not is_copy)
    return DEFAULT_STORAGE


def find_container_storage(disk: ContainerDisk, *, is_copy: bool) -> ContainerStorage:
    """Return the storage for a container's saved disk. Raises SlipwayError."""
    settings = config.load()
    if containers.is_configured(settings, disk.storage):
        return disk.storage
    if isinstance(disk.storage, NamedStorage) and disk.storage.name in registry.load():
        with _suggesting_another(str(disk)):
            return containers.choose_storage(settings, disk.storage.name)
    _report_missing(str(disk), str(disk.storage), must_choose=disk.is_shared and not is_copy)
    return containers.choose_storage(settings, None)


@contextmanager
def _suggesting_another(disk: str) -> Iterator[None]:
    try:
        yield
    except SlipwayError as error:
        raise SlipwayError(
            f"the disk {disk} cannot return to its storage: {error.message}",
            hint="Make that storage available, or choose another with --storage.",
            code=error.code,
            field="storage",
        ) from error


def _report_missing(disk: str, place: str, *, must_choose: bool) -> None:
    if must_choose:
        raise SlipwayError(
            f"the disk {disk} was on shared storage that this node lacks: {place[:200]!r}",
            hint="Add that storage, or choose another with --storage.",
            code=ErrorCode.NOT_FOUND,
            field="storage",
        )
    warn(f"{disk} is restored to the node's own storage, because no disk can be created at {place}")
