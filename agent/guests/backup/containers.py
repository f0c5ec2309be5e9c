"""Plans the backup and restore of containers. Each attached disk is one archive."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from agent.core.command_plan import (
    EVERY_LINE,
    Command,
    command,
    delete_tree_argv,
    destructive_command,
    plan_create_directory,
    plan_write_file,
)
from agent.core.preconditions import require_output
from agent.guest_model.container import ContainerConfig
from agent.guest_model.metadata import read_metadata, with_metadata
from agent.guests.backup import plan
from agent.guests.backup.meters import meter_archiving
from agent.guests.backup.model import Backup
from agent.guests.containers import lxc, nics
from agent.guests.containers.copying import DiskCopy, plan_copies
from agent.guests.containers.dns import read_dns, with_dns
from agent.guests.containers.images import ImageVolumes
from agent.guests.containers.model import (
    CONFIG_FILE,
    ROOT_PATH,
    ContainerDisk,
    ContainerMetadata,
    container_dir,
)
from agent.guests.containers.plan import (
    METADATA_FILE,
    format_metadata,
    list_new_disks,
    plan_container_dir,
    plan_finish_disk,
    plan_undo_interrupted_rollback,
)
from agent.guests.containers.record import is_disk_line, with_disks
from agent.guests.containers.rootfs import plan_extract_backup, plan_write_files
from agent.guests.containers.state import RUNNING, ContainerState, DiskState
from agent.guests.containers.volumes import VolumeBackend
from agent.storages.volumes.meters import meter_reading


def temporary_clone_name(container: str) -> str:
    """Return the name of the temporary clone that is archived. No container can have it."""
    return f"{container}_backup"


def get_archive_name(disk: ContainerDisk) -> str:
    """Return the name of a disk's archive in a backup."""
    return plan.ROOTFS_ARCHIVE if disk.path == ROOT_PATH else f"{disk.id or 'disk0'}.tar.zst"


def plan_container_backup(
    place: Path,
    seen: ContainerState,
    volumes: VolumeBackend,
    time: str,
    *,
    leftover: bool = False,
    staging: VolumeBackend | None = None,
) -> tuple[Command, ...]:
    """Plan to archive a container's disks as they are at one moment, if their storage allows that.

    Args:
        leftover: The temporary clone of an interrupted backup still exists beside the root disk.
        staging: The storage for temporary copies of images that are in use.
    """
    begin, end = plan.plan_begin_and_commit(place, "container", seen.name, time)
    partial, clone = Path(plan.get_partial_path(end)), temporary_clone_name(seen.name)
    disks, copies = seen.list_attached(volumes), []
    for disk in disks:
        if disk.volumes.copies_live:
            copies.append(DiskCopy(disk, disk.disk.name_for(clone), disk.volumes, "linked"))
        elif staging and seen.is_active and isinstance(disk.volumes, ImageVolumes):
            copies.append(DiskCopy(disk, disk.disk.name_for(clone), staging))
    made = {x.source.name: DiskState(x.source.disk, x.name, x.volumes) for x in copies}
    record = seen.record.with_disks([each.disk for each in disks])
    # This is safe to delete, because no container can have this name.
    clean_up = destructive_command(*delete_tree_argv(container_dir(clone)), proofs=())
    cloning = plan_copies(seen.name, copies, running=seen.state == RUNNING)
    return (
        *begin,
        plan_write_file(partial / CONFIG_FILE, seen.configuration),
        plan_write_file(partial / METADATA_FILE, format_metadata(record)),
        *plan_undo_interrupted_rollback(seen, volumes),
        *(plan_delete_clone(seen.record.root.name_for(clone), volumes) if leftover else ()),
        clean_up,
        *map(plan.always_undo, (plan_create_directory(container_dir(clone)), *cloning)),
        *(step for x in disks for step in _plan_archive(seen.name, made.get(x.name, x), partial)),
        *(step for copy in copies for step in copy.volumes.remove(copy.name, (), ())),
        clean_up,
        plan.plan_flush(end),
        end,
    )


def _plan_archive(container: str, disk: DiskState, folder: Path) -> Iterator[Command]:
    files = ("--file", folder / get_archive_name(disk.disk), "--directory", disk.path, ".")
    archive = command("tar", "--create", *plan.TAR_OPTIONS, plan.TAR_IGNORE_SOCKETS, *files)
    if disk.is_open:
        stopped = f"the container {container} has stopped during its backup"
        mounted = require_output("mountpoint", disk.path, says="", otherwise=stopped)
        archive = replace(archive, proofs=(mounted,))
    yield from disk.plan_open()
    yield meter_archiving(
        replace(archive, warnings=EVERY_LINE), f"backing up {container}", disk.path
    )
    yield from disk.plan_close()


def plan_delete_clone(name: str, volumes: VolumeBackend) -> Iterator[Command]:
    """Plan to delete a disk of a temporary clone, mounted or not."""
    for each in volumes.close(name):
        yield replace(each, may_fail=True)
    yield from volumes.remove(name, (), ())


def restore_config(text: str, name: str, record: ContainerMetadata) -> tuple[str, list[str]]:
    """Return the safe part of a backup's configuration with these disks, and the lines left out."""
    saved = ContainerConfig(text)
    safe, left = lxc.make_restored_config(text, name, "")
    config = with_metadata(ContainerConfig(safe), read_metadata(saved))
    config = with_dns(config, read_dns(saved))
    restored = nics.parse_nics(config)
    for index, nic in nics.parse_nics(saved).items():
        if index in restored:
            config = nics.with_nic(config, replace(restored[index], rate=nic.rate))
    config = ContainerConfig(with_disks(config.text, name, record))
    known = {*map(str, config.lines), *(str(x) for x in saved.lines if is_disk_line(x))}
    return config.text, [line for line in left if line not in known]


def make_copy_config(text: str, generate_mac: Callable[[], str]) -> str:
    """Return the configuration of a copy: it has new MAC addresses, and no autostart."""
    config = ContainerConfig(text)
    macs = {key: (generate_mac(),) for key in config.values if key.endswith(".hwaddr")}
    return config.with_values({**macs, lxc.AUTOSTART_KEY: ("0",)}).text


def plan_container_restore(
    backup: Backup,
    record: ContainerMetadata,
    volumes: VolumeBackend,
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
        archive = backup.path / get_archive_name(disk.disk)
        commands += disk.volumes.create(disk.name, disk.disk.size_bytes)
        for step in plan_extract_backup(archive, disk.path):
            commands.append(meter_reading(step, f"restoring {name}", archive, "zstd"))
        if name != backup.guest and disk.disk.path == ROOT_PATH:
            commands.append(plan_write_files({"etc/hostname": f"{name}\n"}, disk.path))
        commands += plan_finish_disk(disk)
    return *commands, plan_write_file(container_dir(name) / CONFIG_FILE, configuration)
