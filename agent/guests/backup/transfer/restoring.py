"""Plans the restore of a VM from a mounted backup, to volumes on any storage."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

from agent.core.command_plan import Command
from agent.core.errors import SlipwayError
from agent.guest_model.vm import Vm
from agent.guests.backup import definition, files, plan, vms
from agent.guests.backup.model import Backup
from agent.guests.backup.transfer.disks import read_saved_disks
from agent.storages.images import POOL_PATH
from agent.storages.volumes.model import Volume
from agent.storages.volumes.query import DEFAULT_STORAGE, read_storages


def plan_vm_restore(
    backup: Backup,
    name: str,
    storage: str | None,
    *,
    dry_run: bool,
    edit: Callable[[Vm], Vm] = lambda vm: vm,
    disk_storages: Mapping[str, str] | None = None,
) -> tuple[Command, ...]:
    """Plan a restore, and warn about what the restored VM will lack. Raises SlipwayError.

    `edit` changes the definition before libvirt gets it. `disk_storages` has other storages for
    single disks, by their targets.
    """
    saved, storages = read_saved_disks(backup.path), read_storages()
    storage = storage or DEFAULT_STORAGE
    volumes: dict[str, Volume] = {}
    commands: list[Command] = []
    for target in definition.list_saved_disks(*files.read_definitions(backup.path)):
        if target not in saved:
            raise SlipwayError(f"the backup lacks the disk {target}")
        taken = [each.source for each in volumes.values()]
        own = (disk_storages or {}).get(target, storage)
        volume = volumes[target] = storages.name_volume(own, f"{name}-{target}", taken=taken)
        copy = partial(saved[target].copy_to, volume.image, f"restoring {backup.guest}: {target}")
        commands += volume.plan_allocate(saved[target].layout.size)
        step = Command((":", "restore", target, "to", str(volume)), call=copy)
        size = saved[target].layout.data_bytes
        commands.append(volume.destination.guard(step, size, saved[target].estimate_data))
    folder = Path(storages.get_active_pool(storage).path or POOL_PATH)
    sources = {target: volume.source for target, volume in volumes.items()}
    restored = vms.prepare_restored_vm(backup, name, sources, folder, dry_run=dry_run)
    restored = replace(restored, xml=edit(Vm(restored.xml)).xml)
    return *commands, *plan.plan_define_vm(name, restored, next(map(str, sources.values()), ""))
