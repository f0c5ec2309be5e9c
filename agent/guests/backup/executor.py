"""Backs up and restores guests: reads the node's state, plans, and runs the plan."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from xml.etree import ElementTree

from agent.access.lifecycle import joining_pool
from agent.cluster import local_daemons
from agent.core import schema_version
from agent.core.cancellation import uninterruptible
from agent.core.command_plan import Command, run_plan
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError, TransientError
from agent.core.lock import file_lock
from agent.core.operation import Plan, apply_plan
from agent.core.process import run
from agent.core.progress import report_note, warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guests.backup import containers, files, labels, local_guests, permissions, plan, vms
from agent.guests.backup.checksums import verify_checksums, with_checksums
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
from agent.guests.containers import query as containers_query
from agent.guests.containers.attachment import plan_release
from agent.guests.containers.model import CONFIG_FILE, ImageStorage, RbdStorage
from agent.guests.containers.model import check_name as check_container_name
from agent.guests.containers.model import container_dir as container_folder
from agent.guests.containers.volumes import make_volume_backend
from agent.guests.definitions.ha_containers import read_owned_container
from agent.guests.definitions.limits import check_guest_limit
from agent.guests.definitions.model import check_name, make_guest_key
from agent.guests.numbers.holding import reserving_number
from agent.node import config, hypervisor
from agent.node.guest_lock import lock_guest
from agent.node.storage import Directory
from agent.storages import registry
from agent.storages.images import POOL_PATH

# The backup directory on a storage, beside the disks.
BACKUP_DIR_NAME = "backup"
UNKNOWN_GUEST = "there is no guest"
LOCK = Path("/run/slipway-backup.lock")
# The types of libvirt pools whose volumes are files, and those whose volumes are block devices.
FILE_POOL_TYPES, BLOCK_POOL_TYPES = ("dir", "fs", "netfs"), ("zfs", "logical")


def resolve_backup_target(word: str) -> Path:
    """Return the directory of a backup target: a path or a storage name. Raises SlipwayError."""
    if word.startswith("/"):
        if not Path(word).is_dir():
            raise SlipwayError(
                "the backup directory does not exist", where=word, code=ErrorCode.NOT_FOUND
            )
        return Path(word)
    storage = registry.load().get(word)
    root = storage.folder(word) if storage else _find_pool_folder(word)
    if root is None:
        raise SlipwayError(
            "this storage cannot hold backup files", where=f"storage {word}", code=ErrorCode.INVALID
        )
    if storage and storage.MOUNTED and not root.is_mount():
        raise SlipwayError(
            "the storage is not mounted", where=f"storage {word}", code=ErrorCode.UNAVAILABLE
        )
    files.check_inside_target(root / BACKUP_DIR_NAME, root)
    return root / BACKUP_DIR_NAME


def _find_pool_folder(name: str) -> Path | None:
    """Return the directory of a pool that was not added as a storage, such as `local`."""
    try:
        pool = next((each for each in hypervisor.list_pools() if each.name == name), None)
    except TransientError as error:
        raise _make_unknown_storage_error(name) from error
    if pool is None:
        raise _make_unknown_storage_error(name)
    if not pool.active:
        raise SlipwayError(
            "the storage is not active", where=f"storage {name}", code=ErrorCode.UNAVAILABLE
        )
    return Path(pool.path) if pool.path else None


def _make_unknown_storage_error(name: str) -> SlipwayError:
    return SlipwayError(
        f"there is no storage {name}",
        hint=f"see: slipway storage list; {registry.OTHER_NODE_HINT}",
        code=ErrorCode.NOT_FOUND,
    )


def list_guests_to_back_up() -> dict[str, BackupKind]:
    """Return the kind of every guest that this node backs up, by name."""
    return local_guests.list_owned_guests()


def _report_busy() -> None:
    # Two schedules may come due at once.
    report_note("another backup is running; waiting for it to finish")


def back_up_guests(
    names: Sequence[str],
    place: Path,
    keep: int,
    *,
    lock: Path = LOCK,
    notes: Mapping[str, str] | None = None,
) -> tuple[str, ...]:
    """Back up the guests one after the other, and return a message for each failure.

    `keep` is the retention per guest. Older backups are deleted after the new one is complete.
    """

    def back_up(name: str, kind: BackupKind) -> None:
        with lock_guest(name, "backup"):
            label = labels.make_label(make_guest_key(kind, name), (notes or {}).get(name, ""))
            run_plan(labels.with_label(with_checksums(_plan(name, kind, place)), label))
        # A partly deleted backup would look complete.
        with uninterruptible():
            run_plan(plan.plan_prune(_outdated(name, kind, place, keep)))

    with file_lock(lock, _report_busy):
        return _try_each_guest(names, back_up)


def plan_backups(names: Sequence[str], place: Path, keep: int) -> tuple[Plan, tuple[str, ...]]:
    """Return the dry run of `back_up_guests`, and a message for each guest that would fail."""
    commands: list[Command] = []

    def add(name: str, kind: BackupKind) -> None:
        commands.extend(with_checksums(_plan(name, kind, place)))
        commands.extend(plan.plan_prune(_outdated(name, kind, place, keep)))

    failed = _try_each_guest(names, add)
    return apply_plan(commands, dry_run=True), failed


def _try_each_guest(
    names: Sequence[str], action: Callable[[str, BackupKind], None]
) -> tuple[str, ...]:
    known, failed = list_guests_to_back_up(), []
    for name in names:
        try:
            kind = known.get(check_name(name))
            if kind is None:
                raise SlipwayError(f"{UNKNOWN_GUEST} {name}")
            action(name, kind)
        except (SlipwayError, OSError) as error:
            failed.append(f"{name}: {error}")
    return tuple(failed)


def _outdated(name: str, kind: BackupKind, place: Path, keep: int) -> tuple[Backup, ...]:
    """Return the expired backups of the guest that owns the newest backup of this name."""
    # A pool's user can give a new container the name and the MAC address of a deleted one.
    own = list(filter(permissions.is_own_backup, list_backups(place, kind, name)))
    return select_expired_backups(own, kind, name, keep, own[-1].owner) if own else ()


def _plan(name: str, kind: BackupKind, place: Path) -> tuple[Command, ...]:
    files.check_inside_target(guest_backup_dir(place, kind, name), place)
    time = make_backup_name(
        datetime.now(UTC), [each.time for each in list_backups(place, kind, name)]
    )
    if kind == "vm":
        return vms.plan_backup(name, place, time)
    seen, release = plan_release(read_owned_container(name))
    if not seen.configuration:
        raise SlipwayError("its configuration is missing", where=str(container_folder(name)))
    for part in group_devices_by_action(
        ContainerConfig(seen.configuration).parts, GuestOperation.BACKUP
    ).omitted:
        warn(f"{name}: not in the backup: {part}")
    own = containers_query.choose_storage(config.load(), None)
    clone = containers.temporary_clone_name(name)
    leftovers: list[Command] = []
    for disk in seen.record.disks:
        if not disk.path:
            warn(f"{name}: not in the backup: the detached disk {disk}")
        for path in containers_query.list_nested_subvolumes(disk.name_for(name), disk.storage):
            warn(f"{name}: not in the backup: btrfs subvolume {path}")
        holder = own if isinstance(disk.storage, ImageStorage | RbdStorage) else disk.storage
        if containers_query.has_disk(copy := disk.name_for(clone), holder):
            leftovers += containers.plan_delete_clone(copy, make_volume_backend(holder))
    volumes = containers_query.read_volume_backend(seen.record.storage)
    staging = make_volume_backend(own)
    backup = containers.plan_container_backup(place, seen, volumes, time, staging=staging)
    return *release, *leftovers, *backup


def find_backup(
    guest: str, place: Path, time: str | None, kind: BackupKind | None = None
) -> Backup:
    """Return one of the caller's backups, by default the newest. Raises SlipwayError."""
    kinds = (kind,) if kind else KINDS
    found = [each for one in kinds for each in list_backups(place, one, check_name(guest))]
    backup = select_backup(permissions.select_own_backups(found), guest, time)
    files.check_inside_target(backup.path, place)
    return backup


def restore_guest(
    guest: str,
    place: Path,
    time: str | None,
    name: str,
    storage: str | None = None,
    *,
    dry_run: bool = False,
    number: int | None = None,
    pool: str | None = None,
) -> Plan:
    """Restore `guest` as `name`. Raises SlipwayError if that name is in use.

    `storage` is the pool for its disks; the default is the node's guest storage.
    """
    backup = find_backup(guest, place, time)
    files.check_regular_files(backup.path, place)
    if (version := backup.path / schema_version.KEY).exists():
        schema_version.check_schema_version(files.read_text(version), backup.path)
    with (
        lock_guest(check_name(name), "restore", skip=dry_run),
        reserving_number(number, backup.kind, name, dry_run=dry_run),
    ):
        return _restore(backup, name, storage, pool, dry_run=dry_run)


def _restore(
    backup: Backup, name: str, storage: str | None, pool: str | None, *, dry_run: bool
) -> Plan:
    if name in local_guests.list_used_names():
        raise SlipwayError(
            f"a guest named {name} already exists",
            hint="delete it first, or use --as NEW_NAME",
            code=ErrorCode.CONFLICT,
        )
    check_guest_limit(make_guest_key(backup.kind, name))
    if backup.kind == "vm":
        commands = _restore_vm(backup, name, storage, dry_run=dry_run)
    else:
        commands = _restore_container(backup, name, storage)
    if not dry_run:
        verify_checksums(backup.path)
    if local_daemons.is_cluster_configured():
        commands += (plan.SYNC_DEFINITIONS_COMMAND,)
    with joining_pool(backup.kind, name, pool, dry_run=dry_run):
        return apply_plan(map(_finish_if_creating, commands), dry_run=dry_run, undo=True)


def _finish_if_creating(step: Command) -> Command:
    """Defer cancellation in a step that is undone only if it is known to have succeeded."""

    def guard(call: Callable[[], object]) -> object:
        with uninterruptible():
            return call()

    return replace(step, guard=guard) if step.makes and not step.guard else step


def _restore_vm(
    backup: Backup, name: str, storage: str | None, *, dry_run: bool
) -> tuple[Command, ...]:
    images, devices = _pool(storage) if storage else (_images(), False)
    if storage and devices:
        return vms.plan_restore(backup, name, images, POOL_PATH, storage, dry_run=dry_run)
    return vms.plan_restore(backup, name, images, images, dry_run=dry_run)


def _pool(name: str) -> tuple[Path, bool]:
    """Return a pool's directory, and whether its volumes are devices. Raises SlipwayError."""
    if (storage := registry.load().get(name)) and not storage.POOL:
        raise SlipwayError(
            f"disks cannot be restored to a storage of the type {storage.kind}",
            where=f"storage {name}",
            hint="restore them to another storage, and then run: slipway vm disk move",
            code=ErrorCode.INVALID,
        )
    try:
        pool = ElementTree.fromstring(run(["virsh", "pool-dumpxml", name]).stdout)
    except CommandFailed as error:
        if name in hypervisor.read_pool_states():
            raise
        raise _make_unknown_storage_error(name) from error
    kind, path = pool.get("type"), pool.findtext("target/path")
    if path is None or kind not in (*FILE_POOL_TYPES, *BLOCK_POOL_TYPES):
        raise SlipwayError(
            f"disks cannot be restored to a pool of type {kind}",
            where=f"storage {name}",
            hint="restore them to another pool, then copy them with this storage's own tools",
            code=ErrorCode.INVALID,
        )
    return Path(path), kind in BLOCK_POOL_TYPES


def _images() -> Path:
    """Return the directory of libvirt's pool `local`, which holds the disks of new VMs."""
    storage = config.load().storage
    return storage.path if isinstance(storage, Directory) else POOL_PATH


def _restore_container(backup: Backup, name: str, storage: str | None) -> tuple[Command, ...]:
    if containers_query.is_name_used(name if name == backup.guest else check_container_name(name)):
        raise SlipwayError(
            "the container's directory already exists",
            where=str(container_folder(name)),
            code=ErrorCode.CONFLICT,
        )
    record = containers_query.read_metadata(backup.path)
    settings = config.load()
    # A backup is not trusted, so it may name only storage that this node has configured.
    disks = [
        (
            disk
            if not storage and containers_query.is_configured(settings, disk.storage)
            else disk.model_copy(
                update={"storage": containers_query.choose_storage(settings, storage)}
            )
        )
        for disk in record.disks
        if disk.path
    ]
    record = record.with_disks(disks)
    volumes = containers_query.read_volume_backend(record.storage)
    text, left = containers.restore_config(files.read_text(backup.path / CONFIG_FILE), name, record)
    if left:
        lines = [f"  {line}" for line in left]
        for line in ("these configuration lines were not restored; review them:", *lines):
            warn(line)
    if name != backup.guest:
        text = containers.make_copy_config(text, containers_query.generate_mac)
    return containers.plan_container_restore(backup, record, volumes, text, name=name)
