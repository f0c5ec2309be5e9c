"""Restores a guest: reads the node's state, plans, and runs the plan."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Protocol
from uuid import uuid4

from agent.backup import container_sizes, containers, definition, files, plan, vms
from agent.backup.checksums import verify_checksums
from agent.backup.executor import find_backup
from agent.backup.model import MAX_TEXT_BYTES, Backup, identify_backup
from agent.backup.repository.restic import Restic
from agent.backup.repository.snapshots import RepositoryBackup
from agent.backup.transfer.mounts import mount_backup
from agent.backup.transfer.restoring import plan_vm_restore
from agent.cluster import local_daemons
from agent.core import schema_version
from agent.core.cancellation import uninterruptible
from agent.core.command_plan import Command
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.progress import report_note, warn
from agent.definitions.guest_model.container import ContainerConfig
from agent.definitions.guest_model.identity import with_identity
from agent.definitions.identity import GuestId, find_guests
from agent.definitions.keys import check_name, format_guest_key, make_guest_key
from agent.definitions.lxc import query as containers_query
from agent.definitions.lxc.grants import with_grants
from agent.definitions.lxc.model import CONFIG_FILE
from agent.definitions.lxc.model import check_name as check_container_name
from agent.definitions.names import check_name_free
from agent.guests.container.grants import select_restorable_grants
from agent.guests.networking import provide_tag_networks
from agent.guests.numbers.holding import reserving_number
from agent.guests.settings.events import creating
from agent.guests.settings.kept import read_kept
from agent.node import config
from agent.node.guest_lock import lock_guest


@dataclass(frozen=True)
class RestoreChanges:
    """How a restored guest differs from its backup.

    Attributes:
        disk_storages: The storage of single disks of a VM, by their targets.
        root_bytes: The size of a container's root disk.
        edit: Changes a container's configuration.
        replaces: The guest that has been deleted for it.
        volume_prefix: The beginning of the names of a VM's volumes.
    """

    disk_storages: Mapping[str, str] = field(default_factory=dict)
    root_bytes: int | None = None
    edit: Callable[[ContainerConfig], ContainerConfig] = lambda config: config
    replaces: GuestId | None = None
    volume_prefix: str | None = None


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
    changes: RestoreChanges = RestoreChanges(),
) -> Plan:
    """Restore `guest` as `name`. Raises SlipwayError if that name is in use.

    `storage` is the pool for its disks; the default is the node's guest storage.
    """
    backup = find_backup(guest, place, time)
    files.check_regular_files(backup.path, place)
    # Planning parses the small files. The disks are verified once the plan is known to be possible.
    verify_checksums(backup.path, MAX_TEXT_BYTES)
    if (version := backup.path / schema_version.KEY).exists():
        schema_version.check_schema_version(files.read_text(version), backup.path)
    planner = partial(
        vms.plan_restore_to_storages,
        disk_storages=changes.disk_storages,
        volume_prefix=changes.volume_prefix,
    )
    return restore_backup(
        backup, name, storage, planner, dry_run=dry_run, number=number, pool=pool, changes=changes
    )


def restore_from_repository(
    restic: Restic,
    backup: RepositoryBackup,
    name: str,
    storage: str | None = None,
    *,
    dry_run: bool = False,
    number: int | None = None,
    pool: str | None = None,
    changes: RestoreChanges = RestoreChanges(),
) -> Plan:
    """Restore a backup as `name`; see `restore_guest`."""
    planner = partial(
        plan_vm_restore, disk_storages=changes.disk_storages, volume_prefix=changes.volume_prefix
    )
    with mount_backup(restic, backup) as mounted:
        return restore_backup(
            mounted,
            name,
            storage,
            planner,
            dry_run=dry_run,
            number=number,
            pool=pool,
            changes=changes,
        )


class VmPlanner(Protocol):
    """Plans the restore of a VM. Directories and repositories store its disks differently."""

    def __call__(
        self, backup: Backup, name: str, storage: str | None, *, dry_run: bool
    ) -> tuple[Command, ...]: ...


def restore_backup(
    backup: Backup,
    name: str,
    storage: str | None,
    plan_vm: VmPlanner,
    *,
    dry_run: bool,
    number: int | None,
    pool: str | None,
    changes: RestoreChanges = RestoreChanges(),
) -> Plan:
    """Restore a backup that has only regular files; see `restore_guest`."""
    with (
        lock_guest(check_name(name), "restore", skip=dry_run),
        reserving_number(number, backup.kind, name, dry_run=dry_run),
    ):
        _check_possible(backup, name, changes)
        backup = replace(backup, restored_as=_choose_identity(backup, name, changes.replaces))
        saved = GuestId(make_guest_key(backup.kind, backup.guest), identify_backup(backup))
        former = changes.replaces or (None if backup.is_copy(name) else saved)
        if backup.kind == "vm":
            commands = plan_vm(backup, name, storage, dry_run=dry_run)
        else:
            commands = _restore_container(backup, name, storage, changes)
        if not dry_run:
            verify_checksums(backup.path)
        with creating(backup.kind, name, pool, dry_run=dry_run, former=former):
            try:
                done = _apply(commands, dry_run=dry_run)
            except CommandFailed as error:
                if backup.kind == "vm" or not container_sizes.is_disk_full(error):
                    raise
                done = _restore_to_larger_disks(backup, name, storage, changes)
        if not dry_run:
            provide_tag_networks(make_guest_key(backup.kind, name))
        return done


def _choose_identity(backup: Backup, name: str, replaced: GuestId | None) -> str:
    """A guest returns under its own name, or in its own place. No two guests share an identity."""
    saved = GuestId(make_guest_key(backup.kind, name), identify_backup(backup))
    if saved.identity and replaced and replaced.identity:
        return replaced.identity
    # A replacement may have failed after it had deleted the guest.
    is_awaited = saved.identity and (record := read_kept(saved)) and saved.key in record.keys
    if name == backup.guest or is_awaited:
        # The name is free, so a claim of that name is the lost guest's own.
        if (holder := find_guests(saved.identity).get(saved.identity, saved.key)) == saved.key:
            return saved.identity
        warn(f"{name} is a copy with new MAC addresses, because {format_guest_key(holder)} exists")
    return (replaced and replaced.identity) or str(uuid4())


def _check_possible(backup: Backup, name: str, changes: RestoreChanges) -> None:
    try:
        check_name_free(backup.kind, name)
    except SlipwayError as error:
        if error.code is ErrorCode.CONFLICT:
            error.hint = "delete it first, or use --as NEW_NAME"
        raise
    if changes.root_bytes and backup.kind == "vm":
        raise SlipwayError("--size applies only to containers", code=ErrorCode.INVALID)
    if changes.disk_storages:
        is_vm = backup.kind == "vm"
        saved = definition.list_saved_disks(*files.read_definitions(backup.path)) if is_vm else ()
        if unknown := changes.disk_storages.keys() - set(saved):
            raise SlipwayError(
                f"the backup has no disk {min(unknown)} of a VM",
                hint=f"Its disks are: {', '.join(saved)}" if saved else "Use --storage.",
                code=ErrorCode.INVALID,
            )


def _apply(commands: Sequence[Command], *, dry_run: bool) -> Plan:
    publish = [plan.SYNC_DEFINITIONS_COMMAND] if local_daemons.is_cluster_configured() else []
    return apply_plan(map(_finish_if_creating, (*commands, *publish)), dry_run=dry_run, undo=True)


def _restore_to_larger_disks(
    backup: Backup, name: str, storage: str | None, changes: RestoreChanges
) -> Plan:
    hint = "Choose a larger root disk with --size."
    error = SlipwayError(
        f"the files of {backup.guest} do not fit on its disks",
        hint=(
            f"{hint} Without it, the size is chosen automatically." if changes.root_bytes else hint
        ),
        code=ErrorCode.CONFLICT,
    )
    record = containers_query.read_metadata(backup.path)
    if changes.root_bytes and sum(bool(x.path and x.backup) for x in record.disks) == 1:
        raise error
    report_note(f"{error.message}; trying larger ones")
    try:
        return _apply(
            _restore_container(backup, name, storage, changes, has_failed=True), dry_run=False
        )
    except CommandFailed as failure:
        if not container_sizes.is_disk_full(failure):
            raise
        raise error from failure


def _finish_if_creating(step: Command) -> Command:
    """Defer cancellation in a step that is undone only if it is known to have succeeded."""

    def guard(call: Callable[[], object]) -> object:
        with uninterruptible():
            return call()

    return replace(step, guard=guard) if step.makes and not step.guard else step


def _restore_container(
    backup: Backup,
    name: str,
    storage: str | None,
    changes: RestoreChanges,
    *,
    has_failed: bool = False,
) -> tuple[Command, ...]:
    if name != backup.guest:
        check_container_name(name)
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
        if disk.path and disk.backup
    ]
    record = container_sizes.choose_sizes(
        record.with_disks(disks), backup.path, changes.root_bytes, has_failed=has_failed
    )
    volumes = containers_query.read_volume_backend(record.storage)
    saved = ContainerConfig(files.read_text(backup.path / CONFIG_FILE))
    text, left = containers.restore_config(saved.text, name, record)
    text = with_grants(ContainerConfig(text), name, select_restorable_grants(saved, name)).text
    if left and not has_failed:
        lines = [f"  {line}" for line in left]
        for line in ("these configuration lines were not restored; review them:", *lines):
            warn(line)
    if backup.is_copy(name):
        text = containers.make_copy_config(text, containers_query.generate_mac)
    text = with_identity(
        changes.edit(ContainerConfig(text)), backup.restored_as or str(uuid4())
    ).text
    return containers.plan_container_restore(backup, record, volumes, text, name=name)
