"""Lists what one storage of this node holds."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress
from datetime import UTC, datetime

from agent.backup.files import DISK_SIZE
from agent.backup.folders import resolve_backup_target
from agent.backup.labels import read_label
from agent.backup.model import TIME_FORMAT, list_all_backups
from agent.backup.repository.access import is_repository, open_repository
from agent.backup.repository.snapshots import list_repository_backups
from agent.core.errors import SlipwayError
from agent.guest_model.disks import list_disks
from agent.guest_model.lxc.query import find_storage_name
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import read_volume_record
from agent.guests.images import snippets, store
from agent.guests.images.formats import read_format
from agent.guests.templates.catalogue import find_archive_suffix
from agent.guests.templates.store import TemplateStore
from agent.guests.volumes import find_independent_volumes
from agent.monitoring.inventory.contents.model import ItemKind, StoredItem
from agent.node import config
from agent.ownership.disk_dependencies import (
    list_container_disks,
    list_foreign_container_disks,
)
from agent.ownership.keys import make_guest_key
from agent.ownership.vm_search import read_vms
from agent.storage.reachability import check_share_answers
from agent.storage.sources import DeviceSource, is_independent, is_stored_on
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.model import QCOW2, RAW, Volume
from agent.storage.volumes.query import DEFAULT_STORAGE, NodeStorages, read_storages


def list_items(storage: str, kinds: Collection[ItemKind], guest: str = "") -> Iterator[StoredItem]:
    """Yield the items of these kinds. With `guest`, a key, other guests' disks are skipped.

    `storage` may also be a backup repository. Raises SlipwayError unless it is active.
    """
    if is_repository(storage):
        yield from _list_repository(storage) if "backup" in kinds else ()
        return
    storages = read_storages()
    check_share_answers(folder := storages.get_active_pool(storage).path)
    if "vm-disk" in kinds:
        yield from _list_vm_disks(storages, storage, guest)
    if "container-disk" in kinds:
        yield from _list_container_disks(storage, guest)
    if folder and {"iso", "cloud", "archive"} & {*kinds}:
        yield from (item for item in _list_images(storage) if item.kind in kinds)
    if storage == DEFAULT_STORAGE and "template" in kinds:
        yield from _list_templates()
    if folder and "backup" in kinds:
        yield from _list_backups(storage)
    if folder and "snippet" in kinds:
        yield from _list_snippets(storage)
    if "volume" in kinds:
        found = (_describe(x, "volume") for x in find_independent_volumes(storages, storage))
        yield from filter(None, found)


def _list_vm_disks(storages: NodeStorages, storage: str, guest: str) -> Iterator[StoredItem]:
    """Another node's VM may name a path that this node also has, so its file must exist here."""
    configured, seen = storages.configured.get(storage), set[str]()
    sources = ((key, x) for key, vm in read_vms() if guest in ("", key) for x in _list_sources(vm))
    for key, source in sources:
        # Finding a volume contacts its server, which may be another storage's, and down.
        if source.protocol and not (configured and is_stored_on(storage, configured, source)):
            continue
        with suppress(SlipwayError, OSError):
            volume = storages.find_volume(source)
            if volume.storage == storage and volume.name not in seen:
                if not is_independent(volume.name) and (item := _describe(volume, "vm-disk", key)):
                    seen.add(volume.name)
                    yield item


def _describe(volume: Volume, kind: ItemKind, guest: str = "") -> StoredItem | None:
    """Another caller may be deleting the volume."""
    with suppress(FileNotFoundError):
        if size := _measure(volume):
            name, form, path = volume.name, volume.format, str(volume.source)
            return StoredItem(
                kind=kind, name=name, format=form, size_bytes=size, path=path, guest=guest
            )
    return None


def _list_snippets(storage: str) -> Iterator[StoredItem]:
    # Terraform lists the snippets, and then writes one over SSH without creating the directory.
    with suppress(OSError):
        (store.select_folders(storage)[storage] / snippets.FOLDER).mkdir(exist_ok=True)
    for each in snippets.list_snippets(storage):
        yield StoredItem(
            kind="snippet",
            name=each.name,
            format="snippet",
            size_bytes=each.size_bytes,
            path=str(each.path),
            created=each.changed,
        )


def _list_sources(vm: Vm) -> list[DeviceSource]:
    sources = [disk.source for disk in list_disks(vm)]
    # One VM's damaged record must not hide the disks of all others.
    with suppress(SlipwayError):
        sources += read_volume_record(vm).detached
    return sources


def _measure(volume: Volume) -> int:
    """Return a volume's size, or 0 if it is missing. qemu-img would take too long for all files."""
    if not isinstance(volume, FileVolume) or volume.format not in (RAW, QCOW2):
        return seen.size if (seen := volume.inspect()) else 0
    if volume.format == RAW:
        return volume.path.stat().st_size
    with volume.path.open("rb") as image:
        return int.from_bytes(image.read(DISK_SIZE.stop)[DISK_SIZE], "big")


def _list_container_disks(storage: str, guest: str) -> Iterator[StoredItem]:
    found = (*list_foreign_container_disks(), *list_container_disks())
    disks = {(name, disk.id): disk for name, disk in found}
    settings = config.load()
    for (name, _), disk in disks.items():
        key = make_guest_key("container", name)
        if guest in ("", key) and find_storage_name(settings, disk.storage) == storage:
            yield StoredItem(
                kind="container-disk",
                name=disk.name_for(name),
                format="subvol" if disk.storage.kind in ("zfs", "directory") else RAW,
                size_bytes=disk.size_bytes,
                path=ContainerVolumes(disk.storage)[disk.name_for(name)].location,
                guest=key,
                disk=str(disk),
            )


def _list_images(storage: str) -> Iterator[StoredItem]:
    for image in store.list_images(storage):
        # Another caller may be deleting it.
        with suppress(FileNotFoundError):
            yield StoredItem(
                kind=image.kind,
                name=image.name,
                format=read_format(image.path) if image.kind == "cloud" else image.kind,
                size_bytes=image.size_bytes,
                path=str(image.path),
                created=int(image.path.stat().st_mtime),
            )


def _list_templates() -> Iterator[StoredItem]:
    for template in TemplateStore().entries():
        suffix = find_archive_suffix(template.path.name)
        yield StoredItem(
            kind="template",
            name=template.name + suffix,
            format=suffix.lstrip("."),
            size_bytes=template.size_bytes,
            path=str(template.path),
            created=int(template.fetched.timestamp()),
        )


def _list_backups(storage: str) -> Iterator[StoredItem]:
    for backup in list_all_backups(resolve_backup_target(storage)):
        # Retention may be deleting it.
        with suppress(FileNotFoundError, NotADirectoryError):
            yield StoredItem(
                kind="backup",
                name=backup.time,
                format="slipway",
                size_bytes=sum(path.lstat().st_size for path in backup.path.iterdir()),
                path=str(backup.path),
                created=_parse_time(backup.time),
                guest=make_guest_key(backup.kind, backup.guest),
                label=read_label(backup.path),
                owner=backup.owner,
            )


def _list_repository(name: str) -> Iterator[StoredItem]:
    for backup in list_repository_backups(open_repository(name)):
        yield StoredItem(
            kind="backup",
            name=backup.time,
            format="restic",
            size_bytes=backup.size_bytes,
            path=f"{name}:{backup.id}",
            created=_parse_time(backup.time),
            guest=make_guest_key(backup.kind, backup.guest),
            label=backup.label,
            owner=backup.owner,
            protected=backup.protected,
        )


def _parse_time(name: str) -> int:
    return int(datetime.strptime(name, TIME_FORMAT).replace(tzinfo=UTC).timestamp())
