"""Independent volumes: they belong to no guest, and outlive every VM to which they are attached."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Annotated

from pydantic import AfterValidator

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, apply_plan, operation
from agent.core.process import run
from agent.guests.vm.model import DiskBytes, StorageName
from agent.node import hypervisor
from agent.ownership.disk_dependencies import DiskUsers
from agent.storage import zvols
from agent.storage.reachability import check_share_answers
from agent.storage.sources import INDEPENDENT_NAME, is_independent
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.model import QCOW2, QUERY_SECONDS, RAW, UnsupportedError, Volume
from agent.storage.volumes.query import NodeStorages, inspect_existing, read_storages
from agent.storage.volumes.zfs import ZfsVolume

# What a short name stands for. Clients of the REST API read an owner from every volume's name.
PREFIX = "vm-9999-volume-"
# The kinds of libvirt's pools whose volumes can be listed, besides those with a directory.
LISTED_KINDS = ("logical", "zfs", "rbd")


def _expand_name(name: str) -> str:
    name = name if name.startswith("vm-") else PREFIX + name
    if not re.fullmatch(INDEPENDENT_NAME, name):
        raise ValueError("use up to 60 letters, digits and ._-, or a name like vm-9999-pvc-NAME")
    return name


VolumeName = Annotated[str, AfterValidator(_expand_name)]


class ListRequest(Request):
    """A storage."""

    storage: StorageName


class VolumeRequest(ChangeRequest):
    """An independent volume. A file is raw unless its name ends in .qcow2."""

    storage: StorageName
    name: VolumeName


class CreateRequest(VolumeRequest):
    """A new, empty volume."""

    size_bytes: DiskBytes


class CopyRequest(VolumeRequest):
    """A volume, and the name of its copy in the same storage."""

    new: VolumeName


class IndependentVolume(LenientModel):
    """An independent volume, and the guests that use it."""

    storage: str
    name: str
    format: str
    size_bytes: int
    guests: tuple[str, ...]


def find_independent_volumes(storages: NodeStorages, storage: str) -> Iterator[Volume]:
    """Yield the independent volumes of an active storage. Raises SlipwayError."""
    pool, names = storages.get_active_pool(storage), []
    if pool.path:
        check_share_answers(pool.path)
        names = [path.name for path in Path(pool.path).glob("vm-*")]
    elif pool.kind in LISTED_KINDS:
        if pool.kind == "rbd" and storage in storages.configured:
            # libvirt deactivates a pool whose refresh fails.
            storages.find_server(storage)
        # Another node may have created one. libvirt refuses this while it creates a volume.
        run(["virsh", "pool-refresh", "--pool", storage], timeout=QUERY_SECONDS, check=False)
        with hypervisor.connect(hypervisor.SYSTEM_URI) as connection:
            names = connection.storagePoolLookupByName(storage).listVolumes()
    return (_get_volume(storages, storage, name) for name in sorted(names) if is_independent(name))


def _get_volume(storages: NodeStorages, storage: str, name: str) -> Volume:
    return storages.get_volume(storage, name, QCOW2 if name.endswith(f".{QCOW2}") else RAW)


def _name_new_volume(storages: NodeStorages, storage: str, name: str) -> Volume:
    pool, volume = storages.get_active_pool(storage), _get_volume(storages, storage, name)
    if not pool.path and pool.kind not in LISTED_KINDS:
        raise UnsupportedError(f"the storage {storage} cannot have independent volumes")
    if volume.format == QCOW2 and not isinstance(volume, FileVolume):
        raise UnsupportedError(f"the storage {storage} has only raw volumes")
    if replace(volume, format=RAW).inspect():
        raise SlipwayError(f"the volume {volume} already exists", code=ErrorCode.CONFLICT)
    if isinstance(volume, ZfsVolume):
        return replace(volume, is_sparse=not zvols.is_thick(volume.parent))
    return volume


@operation("volume.list", role=Role.VIEWER, changes=False)
def list_volumes(request: ListRequest) -> tuple[IndependentVolume, ...]:
    """List the independent volumes in a storage."""
    users = DiskUsers()
    return tuple(
        IndependentVolume(
            storage=each.storage,
            name=each.name,
            format=each.format,
            size_bytes=seen.size,
            guests=users.list_users(each.source),
        )
        for each in find_independent_volumes(read_storages(), request.storage)
        if (seen := each.inspect())
    )


@operation("volume.create", role=Role.ADMINISTRATOR, changes=True, task=True)
def create_volume(request: CreateRequest) -> Plan:
    """Create an independent volume."""
    volume = _name_new_volume(read_storages(), request.storage, request.name)
    return apply_plan(volume.plan_allocate(request.size_bytes), dry_run=request.dry_run, undo=True)


@operation("volume.copy", role=Role.ADMINISTRATOR, changes=True, task=True)
def copy_volume(request: CopyRequest) -> Plan:
    """Copy an independent volume. The copy is inconsistent if a guest writes to it meanwhile."""
    storages = read_storages()
    old = _get_volume(storages, request.storage, request.name)
    new, size = _name_new_volume(storages, request.storage, request.new), inspect_existing(old).size
    steps = (*old.plan_open(), *new.plan_fill(old.image, size, f"Copying {old.name}"))
    return apply_plan(steps, dry_run=request.dry_run, undo=True)


@operation("volume.delete", role=Role.ADMINISTRATOR, changes=True, task=True)
def delete_volume(request: VolumeRequest) -> Plan:
    """Delete an independent volume that no guest uses."""
    volume = _get_volume(read_storages(), request.storage, request.name)
    seen = inspect_existing(volume)
    if users := DiskUsers().list_users(volume.source):
        raise SlipwayError(
            f"these guests use the volume {volume}: {', '.join(users)}",
            hint="Detach it, and delete the snapshots that include it.",
            code=ErrorCode.CONFLICT,
        )
    return apply_plan(volume.plan_delete(seen), dry_run=request.dry_run)
