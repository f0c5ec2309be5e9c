"""Finds the volumes that guests use, and names new ones, on the storages of this node.

Every libvirt pool is a storage, also one that was created with Cockpit or virsh.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.node import hypervisor
from agent.node.hypervisor import Pool
from agent.storage import reachability, registry, states, zvols
from agent.storage.model import Gluster, Iscsi, Rbd, RemoteStorage, SharedGroup, Storage, ZfsIscsi
from agent.storage.mounts import is_unmounted_storage
from agent.storage.sources import DeviceSource, is_independent
from agent.storage.volumes.devices import ExternalVolume
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.lvm import LvmVolume, avoid_reserved_names
from agent.storage.volumes.model import QCOW2, RAW, UnsupportedError, Volume, VolumeInfo
from agent.storage.volumes.network import GlusterVolume, RbdVolume
from agent.storage.volumes.shared_lvm import SharedLvmVolume
from agent.storage.volumes.zfs import ZfsVolume
from agent.storage.volumes.zfs_iscsi import ZfsIscsiVolume, make_valid_name
from agent.storage.zfs_server import ZfsServer
from agent.storage.zvols import ZVOLS

DEFAULT_STORAGE = "local"
# LVM allows 127 characters for the names of a group and a volume together.
MAX_STEM = 80
MAX_NAME_ATTEMPTS = 100


@dataclass(frozen=True)
class NodeStorages:
    """This node's libvirt pools and configured storages, by name. Methods raise SlipwayError."""

    pools: Mapping[str, Pool]
    configured: Mapping[str, Storage]

    def name_volume(
        self, storage: str, stem: str, *, raw: bool = False, taken: Collection[DeviceSource] = ()
    ) -> Volume:
        """Return a volume that does not exist yet, named after a stem such as "web-vda".

        A file is a qcow2 image unless `raw` is set. `taken` are volumes that are planned already,
        or that a VM has on another node.
        """
        safe = re.sub(r"^[.-]|[^A-Za-z0-9_.-]", "_", stem)[-MAX_STEM:].lstrip(".-")
        safe = avoid_container_snapshot_name(safe)
        safe = f"disk-{safe}" if is_independent(safe) else safe
        if isinstance(self.configured.get(storage), ZfsIscsi):
            safe = make_valid_name(safe)
        volume = self.get_volume(storage, safe)
        if isinstance(volume, LvmVolume):
            safe = avoid_reserved_names(safe)
        elif isinstance(volume, ZfsVolume):
            volume = replace(volume, is_sparse=not zvols.is_thick(volume.parent))
        is_file = isinstance(volume, FileVolume | GlusterVolume)
        form = QCOW2 if is_file and not raw else RAW
        if isinstance(volume, ExternalVolume):
            raise UnsupportedError(
                f"no volume can be created on {storage}: only its server can create LUNs",
                hint="attach an existing LUN, or use another storage: slipway storage list",
            )
        for number in range(1, MAX_NAME_ATTEMPTS):
            name = (safe if number == 1 else f"{safe}-{number}") + (f".{form}" if is_file else "")
            volume = replace(volume, name=name, format=form)
            # Any file can be inspected as a raw one.
            probe = replace(volume, format=RAW)
            if not any(map(volume.is_at, taken)) and probe.find_identity() is None:
                return volume
        raise SlipwayError(f"{storage} has too many volumes named {safe}", code=ErrorCode.CONFLICT)

    def get_volume(self, storage: str, name: str, form: str = RAW) -> Volume:
        """Return the volume with this name on an active storage, whether it exists or not."""
        pool, kind = self.get_active_pool(storage), self.configured.get(storage)
        if "/" in name or name in ("", ".", ".."):
            raise SlipwayError(f"{name!r} is not the name of a volume", code=ErrorCode.INVALID)
        volume: Volume
        if pool.path:
            volume = FileVolume(storage=storage, name=name, folder=Path(pool.path))
        elif pool.kind == "zfs":
            volume = ZfsVolume(storage=storage, name=name, parent=pool.source)
        elif pool.kind == "logical":
            volume = LvmVolume(storage=storage, name=name, group=pool.source)
        elif isinstance(kind, SharedGroup):
            volume = SharedLvmVolume(storage=storage, name=name, group=kind.volume_group, luns=kind)
        elif isinstance(kind, ZfsIscsi):
            volume = ZfsIscsiVolume(storage=storage, name=name, server=ZfsServer(storage, kind))
        elif isinstance(kind, Rbd):
            self.find_server(storage)
            volume = RbdVolume(storage=storage, name=name, server=kind)
        elif isinstance(kind, Gluster):
            host = self.find_server(storage)
            volume = GlusterVolume(storage=storage, name=name, server=kind, host=host)
        else:
            place = DeviceSource(hypervisor.find_volume_path(storage, name), format=form)
            place = place if place.path.startswith("/") else DeviceSource(pool=storage, name=name)
            volume = ExternalVolume(storage=storage, name=name, place=place)
        return replace(volume, format=form, shared=isinstance(kind, RemoteStorage))

    def find_volume(self, source: DeviceSource) -> Volume:
        """Return the volume behind a source in a guest's definition, whether it exists or not."""
        form, path = source.format or RAW, Path(os.path.normpath(source.path))
        if source.pool:
            return self.get_volume(source.pool, source.name, form)
        if storage := self._find_storage(source, path):
            if isinstance(self.configured.get(storage), ZfsIscsi):
                return self.get_volume(storage, source.name.rpartition(":")[2].split("/")[0], form)
            return self.get_volume(storage, path.name or source.name.partition("/")[2], form)
        if path.is_relative_to(ZVOLS):
            parent = str(path.parent.relative_to(ZVOLS))
            return ZfsVolume(storage="", name=path.name, format=form, parent=parent)
        holders = [name for name, kind in self.configured.items() if kind.has(name, str(path))]
        shared = any(isinstance(self.configured[name], RemoteStorage) for name in holders)
        if source.protocol or path.is_relative_to("/dev"):
            lun = next((x for x in holders if isinstance(self.configured[x], Iscsi)), "")
            shared = shared or bool(source.protocol)
            return ExternalVolume(
                storage=lun, name=path.name, format=form, shared=shared, place=source
            )
        for name in holders:
            self.get_active_pool(name)
        return FileVolume(
            storage="", name=path.name, format=form, shared=shared, folder=path.parent
        )

    def _find_storage(self, source: DeviceSource, path: Path) -> str:
        for name, pool in self.pools.items():
            kind = self.configured.get(name)
            if source.protocol:
                # Two clusters may have pools of the same name.
                servers = {host for host, _ in reachability.list_servers(kind)} if kind else set()
                is_there = kind and kind.has(name, f"{source.protocol}:{source.name}")
                if is_there and source.name.count("/") == 1 and servers & set(source.hosts):
                    return name
            elif isinstance(kind, SharedGroup):
                if path.parent == Path(kind.device_folder()):
                    return name
            elif pool.active or kind:
                devices = {"zfs": ZVOLS / pool.source, "logical": Path("/dev", pool.source)}
                if path.parent == (Path(pool.path) if pool.path else devices.get(pool.kind)):
                    return name
        return ""

    def get_active_pool(self, storage: str) -> Pool:
        """Return a storage's pool, which must be active."""
        pool = self.pools.get(storage)
        if pool is None and storage not in self.configured:
            raise SlipwayError(
                f"this node has no storage {storage}",
                hint=f"its storages are: {', '.join(sorted(self.pools)) or 'none'}",
                code=ErrorCode.NOT_FOUND,
            )
        if (
            not pool
            or not pool.active
            or is_unmounted_storage(storage, self.configured.get(storage))
        ):
            raise SlipwayError(
                f"the storage {storage} is not active",
                hint="see: slipway storage list",
                code=ErrorCode.UNAVAILABLE,
            )
        return pool

    def find_server(self, storage: str) -> str:
        """Return a server of a configured storage that answers."""
        if server := reachability.find_reachable_server(self.configured[storage]):
            return server
        raise reachability.make_no_server_error(storage)


def read_storages() -> NodeStorages:
    """Read this node's storages. Raises SlipwayError."""
    configured, connected = registry.load(), states.list_connected_without_pool()
    pools = {pool.name: pool for pool in hypervisor.list_pools()}
    # A storage without a libvirt pool gets a placeholder, which has only its state.
    for name, storage in configured.items():
        if not storage.POOL:
            pools[name] = Pool(name, storage.kind, name in connected, "", 0, 0)
    return NodeStorages(pools, configured)


def inspect_existing(volume: Volume) -> VolumeInfo:
    """Read the state of a volume. Raises SlipwayError if it does not exist."""
    seen = volume.inspect()
    if seen is None:
        raise _make_missing_error(volume)
    return seen


def check_exists(volume: Volume) -> None:
    """Raise SlipwayError unless the volume exists."""
    if volume.find_identity() is None:
        raise _make_missing_error(volume)


def _make_missing_error(volume: Volume) -> SlipwayError:
    return SlipwayError(f"the volume {volume} does not exist", code=ErrorCode.NOT_FOUND)


def avoid_container_snapshot_name(name: str) -> str:
    """Return a name for a VM's volume that no container takes for one of its snapshots.

    Those are named container-NAME.SNAPSHOT. After a rollback to such a volume, the node would mount
    a file system that the VM has written.
    """
    return name.replace(".", "_") if name.startswith("container-") else name
