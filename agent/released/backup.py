"""Released functions of agent.backup."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from uuid import uuid4

from agent.backup import files as backup_files
from agent.backup import plan as planners
from agent.backup import vms
from agent.backup.definition import make_restored_definition
from agent.backup.model import Backup
from agent.backup.restore.executor import restore_guest
from agent.backup.restore.model import RestoreChanges
from agent.backup.restore.source import open_folder_backup
from agent.core.cli_progress import printing_messages
from agent.core.command_plan import Command
from agent.definitions.guest_model.vm import Vm
from agent.storage.sources import DeviceSource
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.model import QCOW2, RAW, Volume
from agent.storage.volumes.query import read_storages

FILE_POOL_TYPES, BLOCK_POOL_TYPES = ("dir", "fs", "netfs"), ("zfs", "logical")


def restore(
    guest: str, place: Path, time: str | None, name: str, storage: str | None = None, *, show: bool
) -> None:
    """Restore a guest, or print the commands."""
    with printing_messages():
        plan = restore_guest(
            open_folder_backup(place, guest, time), name, RestoreChanges(storage), dry_run=show
        )
    for line in plan.commands:
        print(line)


def restored(xml: str, name: str, places: Mapping[str, Path]) -> str:
    """Return the definition of a restored VM with its disks at these places."""
    sources = {target: make_disk_source(place) for target, place in places.items()}
    return make_restored_definition(Vm(xml), name, str(uuid4()), sources, {})[0].xml


def make_disk_source(place: Path) -> DeviceSource:
    """Return the source of a restored disk: a raw device, or a qcow2 file."""
    return DeviceSource(str(place), format=RAW if place.is_relative_to("/dev") else QCOW2)


@dataclass(frozen=True)
class RestoreVolume:
    """A volume to restore a disk to. `pool` is a libvirt pool, and `size` is in bytes."""

    pool: str
    name: str
    size: int


def restored_disk_path(
    images: Path, name: str, target: str, volume: RestoreVolume | None = None
) -> Path:
    """Return the path of a restored VM's disk. `target` is its name in the VM."""
    return images / (volume.name if volume else f"{name}-{target}.qcow2")


def _find_volume(folder: Path, pool: str, name: str) -> Volume:
    if pool:
        return read_storages().get_volume(pool, name)
    return FileVolume(storage="", name=f"{name}.{QCOW2}", format=QCOW2, folder=folder)


def plan_restore(
    backup: Backup,
    name: str,
    images: Path,
    files: Path,
    pool: str = "",
    *,
    dry_run: bool = False,
    others: Mapping[str, tuple[Path, str]] | None = None,
) -> tuple[Command, ...]:
    """Plan to restore a VM to a directory or a pool."""
    steps, sources = list[Command](), {}
    for target, fill in vms.read_folder_disks(backup, name).items():
        volume = _find_volume(*(others or {}).get(target, (images, pool)), f"{name}-{target}")
        steps += fill(volume)
        sources[target] = volume.source
    new = vms.prepare_restored_vm(backup, name, sources, files, dry_run=dry_run)
    return *steps, *planners.plan_define_vm(name, new, next(map(str, sources.values()), ""))


def plan_vm_restore(
    backup: Backup,
    name: str,
    xml: str,
    disks: Mapping[str, str],
    images: Path,
    volumes: Mapping[str, RestoreVolume] | None = None,
    *,
    state: Mapping[str, bytes] | None = None,
    copies: Mapping[Path, Path] | None = None,
    autostart: bool = False,
    folders: Mapping[str, Path] | None = None,
    stem: str = "",
) -> tuple[Command, ...]:
    """Plan to restore a VM with this definition, and these formats of its saved disks."""
    steps, places = list[Command](), []
    for target, form in disks.items():
        new, folder = (volumes or {}).get(target), (folders or {}).get(target, images)
        pool, title = (new.pool, new.name) if new else ("", f"{stem or name}-{target}")
        volume = _find_volume(folder, pool, title)
        size = new.size if new else vms.read_disk_size(backup, target, form)
        steps += planners.plan_restore_disk(backup, name, target, form, size, volume)
        places.append(volume.source.path)
    state = backup_files.read_firmware_state(backup.path, Vm(xml)) if state is None else state
    new_vm = planners.RestoredVm(xml, state, copies or {}, autostart)
    return *steps, *planners.plan_define_vm(name, new_vm, next(iter(places), ""))
