"""Decide which VMs have disks on a storage."""

from __future__ import annotations

import os

from agent.guest_model.parts import DeviceSource
from agent.guest_model.vm import Vm
from agent.node.storage import StorageKind


def is_storage_used_by_vm(name: str, storage: StorageKind, domain_xml: str) -> bool:
    """Return whether the VM with this definition has a disk or any other part there."""
    sources = (part.source for part in Vm(domain_xml).parts if part.source)
    return any(is_stored_on(name, storage, source) for source in sources)


def is_stored_on(name: str, storage: StorageKind, source: DeviceSource) -> bool:
    """Return whether a source is on the storage with this name."""
    if source.pool:
        return source.pool == name
    if source.protocol:
        return storage.has(name, f"{source.protocol}:{source.name}")
    # With the slash, a storage's own folder counts too.
    return storage.has(name, f"{os.path.normpath(source.path)}/")
