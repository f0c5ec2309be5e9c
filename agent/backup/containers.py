"""Plans the backup and restore of containers. Each attached disk is one archive."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from agent.backup import plan
from agent.backup.meters import meter_archiving
from agent.backup.model import Backup
from agent.core.command_plan import (
    EVERY_LINE,
    Command,
    delete_tree_argv,
    destructive_command,
    plan_create_directory,
    plan_write_file,
)
from agent.core.errors import SlipwayError
from agent.core.preconditions import Precondition, require_output
from agent.core.progress import warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import nics, query
from agent.guest_model.lxc.grants import is_grant_line
from agent.guest_model.lxc.model import (
    CONFIG_FILE,
    METADATA_FILE,
    ROOT_PATH,
    ContainerDisk,
    ContainerMetadata,
    NamedStorage,
    container_dir,
)
from agent.guest_model.lxc.record import is_disk_line, with_disks
from agent.guest_model.lxc.state import RUNNING, ContainerState, DiskState
from agent.guest_model.lxc.volumes import ContainerVolumes, guard_transfers
from agent.guest_model.metadata import read_metadata, with_metadata
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guests.container.attachment import plan_release
from agent.guests.container.copying import DiskCopy, plan_copies
from agent.guests.container.dns import read_dns, with_dns
from agent.guests.container.plan import (
    format_metadata,
    list_new_disks,
    plan_container_dir,
    plan_finish_disk,
    plan_undo_interrupted_rollback,
)
from agent.guests.container.rootfs import (
    plan_extract_backup,
    plan_renew_host_keys,
    plan_write_files,
)
from agent.node import config as node_config
from agent.ownership.ha_containers import read_owned_container
from agent.storage.volumes.ext4_images import Ext4Image
from agent.storage.volumes.meters import meter_reading


def temporary_clone_name(container: str) -> str:
    """Return the name of the temporary clone that is archived. No container can have it."""
    return f"{container}_backup"


@dataclass(frozen=True)
class BackupSource:
    """A container to back up; see `plan_container_backup`. `preparation` must run first."""

    seen: ContainerState
    volumes: ContainerVolumes
    staging: ContainerVolumes
    preparation: tuple[Command, ...]


def read_backup_source(name: str) -> BackupSource:
    """Read a container's state, and warn about what its backup will lack. Raises SlipwayError."""
    seen, release = plan_release(read_owned_container(name))
    if not seen.configuration:
        raise SlipwayError("its configuration is missing", where=str(container_dir(name)))
    config = ContainerConfig(seen.configuration)
    # A device has no data, and a restore can grant it again.
    config = config.without_lines(
        x.number for x in config.lines if x.grant and x.grant.kind == "device"
    )
    for part in group_devices_by_action(config.parts, GuestOperation.BACKUP).omitted:
        warn(f"{name}: not in the backup: {part}")
    own = query.choose_storage(node_config.load(), None)
    clone = temporary_clone_name(name)
    leftovers: list[Command] = []
    for disk in seen.record.disks:
        if not disk.path:
            warn(f"{name}: not in the backup: the detached disk {disk}")
        elif not disk.backup:
            warn(f"{name}: not in the backup: the excluded disk {disk}")
        for path in query.list_nested_subvolumes(disk.name_for(name), disk.storage):
            warn(f"{name}: not in the backup: btrfs subvolume {path}")
        holder = own if isinstance(disk.storage, NamedStorage) else disk.storage
        if query.has_disk(copy := disk.name_for(clone), holder):
            leftovers += plan_delete_clone(copy, ContainerVolumes(holder))
    volumes = query.read_container_volumes(seen.record.storage)
    return BackupSource(seen, volumes, ContainerVolumes(own), (*release, *leftovers))


def get_archive_name(disk: ContainerDisk) -> str:
    """Return the name of a disk's archive in a backup."""
    return plan.ROOTFS_ARCHIVE if disk.path == ROOT_PATH else f"{disk.id or 'disk0'}.tar.zst"


def get_tar_name(disk: ContainerDisk) -> str:
    """Return the name of a disk's archive in a repository, which compresses it itself."""
    return get_archive_name(disk).removesuffix(".zst")


def find_archive(folder: Path, disk: ContainerDisk) -> Path:
    """Return a disk's archive in a backup, whether that is in a directory or a repository."""
    plain = folder / get_tar_name(disk)
    return plain if plain.exists() else folder / get_archive_name(disk)


@dataclass(frozen=True)
class StableDisks:
    """A container's disks, or their temporary copies, between the commands `before` and `after`.

    `files` has the backup's other files by name.
    """

    disks: tuple[DiskState, ...]
    files: dict[str, str]
    before: tuple[Command, ...]
    after: tuple[Command, ...]


def plan_container_backup(
    place: Path,
    seen: ContainerState,
    volumes: ContainerVolumes,
    time: str,
    *,
    leftover: bool = False,
    staging: ContainerVolumes | None = None,
) -> tuple[Command, ...]:
    """Plan to archive a container's disks as they are at one moment, if their storage allows that.

    Args:
        leftover: The temporary clone of an interrupted backup still exists beside the root disk.
        staging: The storage for temporary copies of images that are in use.
    """
    begin, end = plan.plan_begin_and_commit(place, "container", seen.name, time)
    partial = Path(plan.get_partial_path(end))
    stable = plan_stable_disks(seen, volumes, leftover=leftover, staging=staging)
    return (
        *begin,
        *(plan_write_file(partial / name, text) for name, text in stable.files.items()),
        *stable.before,
        *(step for disk in stable.disks for step in _plan_archive(seen.name, disk, partial)),
        *stable.after,
        plan.plan_flush(end),
        end,
    )


def plan_stable_disks(
    seen: ContainerState,
    volumes: ContainerVolumes,
    *,
    leftover: bool = False,
    staging: ContainerVolumes | None = None,
) -> StableDisks:
    """Plan the temporary copies that a backup reads; see `plan_container_backup`."""
    clone = temporary_clone_name(seen.name)
    disks, copies = [each for each in seen.list_attached(volumes) if each.disk.backup], []
    for disk in disks:
        if disk.volume.can_link:
            copies.append(DiskCopy(disk, disk.disk.name_for(clone), disk.volumes, "linked"))
        elif staging and seen.is_active and isinstance(disk.volume, Ext4Image):
            copies.append(DiskCopy(disk, disk.disk.name_for(clone), staging))
    made = {x.source.name: DiskState(x.source.disk, x.name, x.volumes) for x in copies}
    record = seen.record.with_disks([each.disk for each in disks])
    # This is safe to delete, because no container can have this name.
    clean_up = destructive_command(*delete_tree_argv(container_dir(clone)), preconditions=())
    cloning = plan_copies(seen.name, copies, running=seen.state == RUNNING)
    return StableDisks(
        disks=tuple(made.get(each.name, each) for each in disks),
        files={CONFIG_FILE: seen.configuration, METADATA_FILE: format_metadata(record)},
        before=(
            *plan_undo_interrupted_rollback(seen, volumes),
            *(plan_delete_clone(seen.record.root.name_for(clone), volumes) if leftover else ()),
            clean_up,
            *map(plan.always_undo, (plan_create_directory(container_dir(clone)), *cloning)),
        ),
        after=(*(step for x in copies for step in x.volume.plan_remove((), ())), clean_up),
    )


def archive_argv(disk: DiskState, archive: Path | None) -> tuple[str, ...]:
    """Return the command line that archives a disk; without a file, uncompressed to its output."""
    options = (each for each in plan.TAR_OPTIONS if archive or each != "--zstd")
    files = ("--file", str(archive or "-"), "--directory", str(disk.path), ".")
    return "tar", "--create", *options, plan.TAR_IGNORE_SOCKETS, *files


def require_mounted(container: str, disk: DiskState) -> tuple[Precondition, ...]:
    """Require that a disk which the running container has opened is still there."""
    stopped = f"the container {container} has stopped during its backup"
    mounted = require_output("mountpoint", disk.path, contains="", otherwise=stopped)
    return (mounted,) if disk.is_open else ()


def _plan_archive(container: str, disk: DiskState, folder: Path) -> Iterator[Command]:
    argv = archive_argv(disk, folder / get_archive_name(disk.disk))
    archive = Command(argv, preconditions=require_mounted(container, disk))
    yield from disk.plan_open()
    yield meter_archiving(
        replace(archive, warnings=EVERY_LINE), f"backing up {container}", disk.path
    )
    yield from disk.plan_close()


def plan_delete_clone(name: str, volumes: ContainerVolumes) -> Iterator[Command]:
    """Plan to delete a disk of a temporary clone, mounted or not."""
    for each in volumes[name].plan_close():
        yield replace(each, may_fail=True)
    yield from volumes[name].plan_remove((), ())


def restore_config(text: str, name: str, record: ContainerMetadata) -> tuple[str, list[str]]:
    """Return the safe part of a backup's configuration with these disks, and the lines left out."""
    saved = ContainerConfig(text)
    safe, left = lxc.make_restored_config(text, name, "")
    config = ContainerConfig(safe)
    restored = nics.parse_nics(config)
    for index, nic in nics.parse_nics(saved).items():
        if index in restored:
            kept = replace(restored[index], rate=nic.rate, policy=nic.policy.for_restore())
            config = nics.with_nic(config, kept)
            left += (f"guard off of net{index}",) if nic.policy.guard == "off" else ()
    config = with_dns(with_metadata(config, read_metadata(saved)), read_dns(saved))
    config = ContainerConfig(with_disks(config.text, name, record))
    known = {
        *map(str, config.lines),
        *(str(x) for x in saved.lines if is_disk_line(x) or is_grant_line(x)),
    }
    return config.text, [line for line in left if line not in known]


def make_copy_config(text: str, generate_mac: Callable[[], str]) -> str:
    """Return the configuration of a copy: it has new MAC addresses, and no autostart."""
    config = ContainerConfig(text)
    macs = {key: (generate_mac(),) for key in config.values if key.endswith(".hwaddr")}
    return config.with_values({**macs, lxc.AUTOSTART_KEY: ("0",)}).text


def plan_container_restore(
    backup: Backup,
    record: ContainerMetadata,
    volumes: ContainerVolumes,
    configuration: str = "",
    *,
    name: str = "",
) -> tuple[Command, ...]:
    """Plan to restore a container. LXC lists it only when it is complete.

    The default for `configuration` is the safe part of the saved configuration, and for `name` the
    saved name.
    """
    name = name or backup.guest
    if not configuration:
        configuration, _ = restore_config((backup.path / CONFIG_FILE).read_text(), name, record)
    commands = list(plan_container_dir(name, record, volumes))
    for disk in list_new_disks(name, record, volumes):
        commands += plan_restore_disk(backup, name, disk.disk, disk, is_copy=backup.is_copy(name))
    return *commands, plan_write_file(container_dir(name) / CONFIG_FILE, configuration)


def plan_restore_disk(
    backup: Backup, name: str, saved: ContainerDisk, new: DiskState, *, is_copy: bool = False
) -> Iterator[Command]:
    """Plan to create a disk of the container `name` with the files of a saved disk."""
    archive = find_archive(backup.path, saved)
    reader = "tar" if archive.suffix == ".tar" else "zstd"
    yield from new.volume.plan_allocate(new.disk.size_bytes)
    own, extract, *adopt = plan_extract_backup(archive, new.path)
    extract = meter_reading(extract, f"restoring {name}", archive, reader)
    yield from (own, *guard_transfers([extract], new.volumes, archive), *adopt)
    if name != backup.guest and saved.path == ROOT_PATH:
        yield plan_write_files({"etc/hostname": f"{name}\n"}, new.path)
    if is_copy and saved.path == ROOT_PATH:
        yield plan_renew_host_keys(new.path)
    yield from plan_finish_disk(new)
