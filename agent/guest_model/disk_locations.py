"""Locate a VM's disks, and decide whether they are on shared storage. All functions are pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import DRIVES, Vm
from agent.node.storage import StorageKind, Zfs
from agent.storage.model import RemoteStorage
from agent.storage.sources import DeviceSource, is_stored_on
from agent.storage.zvols import ZVOLS


@dataclass(frozen=True)
class VmDisk:
    """A VM's disk, or a medium in one of its drives.

    Attributes:
        target: Its name in the VM, such as "vda".
        place: Its path, or POOL/VOLUME.
        shared: Whether every node can reach it.
        dataset: Its ZFS dataset, if it is a zvol.
    """

    target: str
    place: str
    shared: bool
    dataset: str = ""
    disk: bool = True

    def __str__(self) -> str:
        return f"{self.target} ({self.place})"


def list_vm_disks(xml: str, storages: Mapping[str, StorageKind]) -> tuple[VmDisk, ...]:
    """Return a VM's disks that have a source. `storages` are the node's, by pool name."""
    written = (DeviceKind.DISK, DeviceKind.NETWORK_DISK)
    return tuple(
        make_vm_disk(part.name, part.source, storages, disk=part.kind in written)
        for part in Vm(xml).parts_of(*DRIVES)
        if part.source
    )


def make_vm_disk(
    target: str, source: DeviceSource, storages: Mapping[str, StorageKind], *, disk: bool = True
) -> VmDisk:
    """Locate one source. `disk` is false for a medium or LUN."""
    shared, dataset = is_shared(source, storages), _dataset(source, storages)
    return VmDisk(target, str(source), shared, dataset, disk)


def is_shared(source: DeviceSource, storages: Mapping[str, StorageKind]) -> bool:
    """Return whether every node reaches a source."""
    return bool(source.protocol) or any(
        isinstance(storage, RemoteStorage) and is_stored_on(name, storage, source)
        for name, storage in storages.items()
    )


def _dataset(source: DeviceSource, storages: Mapping[str, StorageKind]) -> str:
    storage = storages.get(source.pool)
    if isinstance(storage, Zfs):
        return f"{storage.dataset}/{source.name}"
    path = Path(source.path)
    return str(path.relative_to(ZVOLS)) if path.is_relative_to(ZVOLS) else ""


def is_storage_used_by_vm(name: str, storage: StorageKind, domain_xml: str) -> bool:
    """Return whether the VM with this definition has a disk or any other part there."""
    sources = (part.source for part in Vm(domain_xml).parts if part.source)
    return any(is_stored_on(name, storage, source) for source in sources)
