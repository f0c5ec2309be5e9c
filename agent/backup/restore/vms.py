"""Prepares the volumes and the definition of a restored VM."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path

from agent.backup import files, plan, vms
from agent.backup.restore.model import RestoreChanges
from agent.backup.restore.source import Source
from agent.backup.restore.storages import find_vm_storage
from agent.core.command_plan import Command
from agent.guest_model.disks import list_disks, with_cache_mode
from agent.guest_model.vm import Vm
from agent.guests.networking import disconnect_vm_copy
from agent.guests.vm.disks.ownership import name_disk
from agent.guests.vm.model import VolumeNaming
from agent.node import config
from agent.node.hypervisor import Pool
from agent.node.storage import Directory
from agent.ownership.identity import read_all_definitions
from agent.ownership.keys import make_guest_key
from agent.storage.images import POOL_PATH
from agent.storage.sources import DeviceSource
from agent.storage.volumes.model import Volume
from agent.storage.volumes.query import DEFAULT_STORAGE, NodeStorages, read_storages


@dataclass(frozen=True)
class VmRestore:
    """The new volumes with the steps that create and fill each, and the rest of the VM."""

    volumes: Mapping[Volume, tuple[Command, ...]]
    vm: plan.RestoredVm


def prepare_vm(
    source: Source,
    name: str,
    changes: RestoreChanges,
    *,
    dry_run: bool,
    taken: tuple[DeviceSource, ...] = (),
) -> VmRestore:
    """Prepare a restore, and warn about what the restored VM will lack. Raises SlipwayError.

    Args:
        dry_run: The plan will be shown, so it must contain no passwords.
        taken: The sources of the VM that is replaced, even those that no longer exist.
    """
    backup, storages, stem = source.backup, _read_storages(), _choose_stem(name)
    fills, is_copy = source.read_disks(backup, name), backup.is_copy(name)
    volumes: dict[str, Volume] = {}
    saved = {x.target: x.source for x in list_disks(files.read_definitions(backup.path)[0])}
    for target in fills:
        storage = changes.disk_storages.get(target) or changes.storage
        storage = storage or find_vm_storage(
            storages, target, saved.get(target, DeviceSource()), is_copy=is_copy
        )
        if changes.volume_prefix:
            naming = VolumeNaming(volume_prefix=changes.volume_prefix)
            volumes[target] = name_disk(storages, storage, name, target, volumes.values(), naming)
        else:
            used = (*taken, *(each.source for each in volumes.values()))
            volumes[target] = storages.name_volume(storage, f"{stem}-{target}", taken=used)
    first = next((each.storage for each in volumes.values()), DEFAULT_STORAGE)
    folder = Path(storages.get_active_pool(changes.storage or first).path or POOL_PATH)
    sources = {target: volume.source for target, volume in volumes.items()}
    restored = vms.prepare_restored_vm(backup, name, sources, folder, dry_run=dry_run)
    vm = Vm(restored.xml)
    for target in (target for target, volume in volumes.items() if not volume.is_direct):
        vm = with_cache_mode(vm, target, direct=False)
    vm = changes.edit_vm(vm)
    if is_copy and not changes.connect:
        vm = disconnect_vm_copy(vm)
    steps = {volume: tuple(fills[target](volume)) for target, volume in volumes.items()}
    return VmRestore(steps, replace(restored, xml=vm.xml))


def _read_storages() -> NodeStorages:
    """A restore also works on a node whose libvirt has lost the default pool."""
    storages = read_storages()
    if DEFAULT_STORAGE in storages.pools:
        return storages
    own = config.load().storage
    path = own.path if isinstance(own, Directory) else POOL_PATH
    pool = Pool(DEFAULT_STORAGE, Directory.POOL, True, str(path), 0, 0)
    return replace(storages, pools={**storages.pools, DEFAULT_STORAGE: pool})


def _choose_stem(name: str) -> str:
    """A VM that has been renamed still has volumes that are named after its old name."""
    texts = [
        text for key, text in read_all_definitions().items() if key != make_guest_key("vm", name)
    ]
    stems = (name if number == 1 else f"{name}-{number}" for number in count(1))
    patterns = (
        (x, re.compile(rf"[/'\"]{re.escape(x)}-[a-z]+[0-9]*(-[0-9]+)?(\.qcow2)?['\"]"))
        for x in stems
    )
    return next(stem for stem, pattern in patterns if not any(map(pattern.search, texts)))
