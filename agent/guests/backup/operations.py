"""Backs up and restores guests: reads the node's state, plans, and runs the plan."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from contextlib import nullcontext
from datetime import UTC, datetime
from pathlib import Path
from xml.etree import ElementTree

from agent.cluster import local_daemons
from agent.core import schema_version
from agent.core.command_plan import Command, format_plan, run_plan
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.core.process import run
from agent.core.progress import warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guests.backup import files, local_guests, plan, vms
from agent.guests.backup.model import (
    KINDS,
    Backup,
    BackupKind,
    guest_backup_dir,
    list_backups,
    make_backup_name,
    select_backup,
    select_expired_backups,
)
from agent.guests.containers import lxc
from agent.guests.containers import query as containers_query
from agent.guests.containers.model import CONFIG_FILE
from agent.guests.containers.model import container_dir as container_folder
from agent.guests.definitions.model import check_name
from agent.node import config
from agent.node.guest_lock import lock_guest
from agent.node.storage import Directory
from agent.storages import registry
from agent.storages.images import POOL_PATH

# The backup directory on a storage, beside the disks.
BACKUP_DIR_NAME = "backup"
LOCK = Path("/run/slipway-backup.lock")
# The types of libvirt pools whose volumes are files, and those whose volumes are block devices.
FILE_POOL_TYPES, BLOCK_POOL_TYPES = ("dir", "fs", "netfs"), ("zfs", "logical")


def resolve_backup_target(word: str) -> Path:
    """Return the directory of a backup target: a path or a storage name. Raises SlipwayError."""
    if word.startswith("/"):
        if not Path(word).is_dir():
            raise SlipwayError("the backup directory does not exist", where=word)
        return Path(word)
    storage = registry.load().get(word)
    if storage is None:
        raise SlipwayError(f"there is no storage {word}", hint="see: slipway storage list")
    root = storage.folder(word)
    if root is None:
        raise SlipwayError("this storage cannot hold backup files", where=f"storage {word}")
    if storage.MOUNTED and not root.is_mount():
        raise SlipwayError("the storage is not mounted", where=f"storage {word}")
    files.check_inside_target(root / BACKUP_DIR_NAME, root)
    return root / BACKUP_DIR_NAME


def list_guests_to_back_up() -> dict[str, BackupKind]:
    """Return the kind of every guest that this node backs up, by name."""
    return local_guests.list_owned_guests()


def _report_busy() -> None:
    # Two schedules may come due at once.
    print("another backup is running; waiting for it to finish", file=sys.stderr, flush=True)


def run_backups(
    names: Sequence[str], place: Path, keep: int, *, show: bool, lock: Path = LOCK
) -> tuple[str, ...]:
    """Back up the guests one after the other, and return a message for each failure.

    `keep` is the retention per guest. Older backups are deleted after the new one is complete.
    """
    with nullcontext() if show else file_lock(lock, _report_busy):
        return _run_backups(names, place, keep, show=show)


def _run_backups(names: Sequence[str], place: Path, keep: int, *, show: bool) -> tuple[str, ...]:
    known, failed = list_guests_to_back_up(), []
    for name in names:
        try:
            kind = known.get(check_name(name))
            if kind is None:
                raise SlipwayError(f"there is no guest {name}")
            with lock_guest(name, "backup", skip=show):
                _run(_plan(name, kind, place), show=show)
            _run(plan.plan_prune(_outdated(name, kind, place, keep)), show=show)
        except (SlipwayError, OSError) as error:
            failed.append(f"{name}: {error}")
    return tuple(failed)


def _outdated(name: str, kind: BackupKind, place: Path, keep: int) -> tuple[Backup, ...]:
    """Return the expired backups of the guest that owns the newest backup of this name."""
    own = list_backups(place, kind, name)
    return select_expired_backups(own, kind, name, keep, own[-1].owner) if own else ()


def _plan(name: str, kind: BackupKind, place: Path) -> tuple[Command, ...]:
    files.check_inside_target(guest_backup_dir(place, kind, name), place)
    time = make_backup_name(
        datetime.now(UTC), [each.time for each in list_backups(place, kind, name)]
    )
    if kind == "vm":
        return vms.plan_backup(name, place, time)
    seen = local_guests.read_owned_container(name)
    if not seen.configuration:
        raise SlipwayError("its configuration is missing", where=str(container_folder(name)))
    for part in group_devices_by_action(
        ContainerConfig(seen.configuration).parts, GuestOperation.BACKUP
    ).omitted:
        warn(f"{name}: not in the backup: {part}")
    storage = seen.record.storage
    for path in containers_query.list_nested_subvolumes(name, storage):
        warn(f"{name}: not in the backup: btrfs subvolume {path}")
    leftover = containers_query.has_disk(plan.temporary_clone_name(name), storage)
    return plan.plan_container_backup(
        place, seen, containers_query.read_volume_backend(storage), time, leftover=leftover
    )


def restore_guest(
    guest: str,
    place: Path,
    time: str | None,
    name: str,
    storage: str | None = None,
    *,
    show: bool,
) -> None:
    """Restore `guest` as `name`. Raises SlipwayError if that name is in use.

    `storage` is the pool for its disks; the default is the node's guest storage.
    """
    found = [each for kind in KINDS for each in list_backups(place, kind, check_name(guest))]
    backup = select_backup(found, guest, time)
    files.check_regular_files(backup.path, place)
    if (version := backup.path / schema_version.KEY).exists():
        schema_version.check_schema_version(files.read_text(version), backup.path)
    with lock_guest(check_name(name), "restore", skip=show):
        _restore(backup, name, storage, show=show)


def _restore(backup: Backup, name: str, storage: str | None, *, show: bool) -> None:
    if name in local_guests.list_used_names():
        raise SlipwayError(
            f"a guest named {name} already exists", hint="delete it first, or use --as NEW_NAME"
        )
    if backup.kind == "vm":
        commands = _restore_vm(backup, name, storage, show=show)
    else:
        commands = _restore_container(backup, name, storage)
    tell = (plan.SYNC_DEFINITIONS_COMMAND,) if local_daemons.is_cluster_configured() else ()
    _run((*commands, *tell), show=show)


def _restore_vm(
    backup: Backup, name: str, storage: str | None, *, show: bool
) -> tuple[Command, ...]:
    images, devices = _pool(storage) if storage else (_images(), False)
    if storage and devices:
        return vms.plan_restore(backup, name, images, POOL_PATH, storage, show=show)
    return vms.plan_restore(backup, name, images, images, show=show)


def _pool(name: str) -> tuple[Path, bool]:
    """Return a pool's directory, and whether its volumes are devices. Raises SlipwayError."""
    pool = ElementTree.fromstring(run(["virsh", "pool-dumpxml", name]).stdout)
    kind, path = pool.get("type"), pool.findtext("target/path")
    if path is None or kind not in (*FILE_POOL_TYPES, *BLOCK_POOL_TYPES):
        raise SlipwayError(
            f"disks cannot be restored to a pool of type {kind}",
            where=f"storage {name}",
            hint="restore them to another pool, then copy them with this storage's own tools",
        )
    return Path(path), kind in BLOCK_POOL_TYPES


def _images() -> Path:
    """Return the directory of libvirt's pool `local`, which holds the disks of new VMs."""
    storage = config.load().storage
    return storage.path if isinstance(storage, Directory) else POOL_PATH


def _restore_container(backup: Backup, name: str, storage: str | None) -> tuple[Command, ...]:
    if name != backup.guest:
        raise SlipwayError(
            "--as is not supported for containers",
            hint=f"restore it without --as, then run: "
            f"slipway container clone {backup.guest} {name}",
        )
    if containers_query.is_name_used(name):
        raise SlipwayError(
            "the container's directory already exists", where=str(container_folder(name))
        )
    record = containers_query.read_metadata(backup.path)
    settings = config.load()
    # A backup is not trusted, so it may name only storage that this node has configured.
    if storage or record.storage not in (settings.storage, *settings.data_pools.values()):
        own = containers_query.choose_storage(settings, storage)
        record = record.model_copy(update={"storage": own})
    volumes = containers_query.read_volume_backend(record.storage)
    saved = files.read_text(backup.path / CONFIG_FILE)
    text, left = lxc.make_restored_config(saved, name, volumes.rootfs(name))
    if left:
        lines = "\n".join(f"  {line}" for line in left)
        print(
            f"these configuration lines were not restored; review them:\n{lines}", file=sys.stderr
        )
    return plan.plan_container_restore(backup, record, volumes, text)


def _run(commands: Sequence[Command], *, show: bool) -> None:
    if not show:
        run_plan(commands)
    elif commands:
        print(format_plan(commands))
