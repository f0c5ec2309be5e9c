"""How a restored guest differs from its backup."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from agent.guest_model.container import ContainerConfig
from agent.guest_model.vm import Vm


@dataclass(frozen=True)
class RestoreChanges:
    """How a restored guest differs from its backup. By default, each disk returns to its storage.

    Attributes:
        storage: The storage for all disks.
        disk_storages: The storage of single disks of a VM, by their targets.
        root_bytes: The size of a container's root disk.
        volume_prefix: The beginning of the names of a VM's volumes; see VolumeNaming.
        connect: A copy stays connected to its networks.
        edit_vm, edit_container: Change the definition before it is stored.
    """

    storage: str | None = None
    disk_storages: Mapping[str, str] = field(default_factory=dict)
    root_bytes: int | None = None
    volume_prefix: str | None = None
    connect: bool = False
    edit_vm: Callable[[Vm], Vm] = lambda vm: vm
    edit_container: Callable[[ContainerConfig], ContainerConfig] = lambda config: config
