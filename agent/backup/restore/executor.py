"""Restores a backup as a new guest: reads the node's state, plans, and runs the plan."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from uuid import uuid4

from agent.backup import containers, definition, files, plan
from agent.backup.checksums import verify_checksums
from agent.backup.model import Backup, identify_backup
from agent.backup.restore.containers import restore_container
from agent.backup.restore.model import RestoreChanges
from agent.backup.restore.source import Source
from agent.backup.restore.vms import prepare_vm
from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.cancellation import uninterruptible
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.progress import warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import query as containers_query
from agent.guest_model.lxc.model import ContainerMetadata
from agent.guest_model.lxc.model import check_name as check_container_name
from agent.guest_model.lxc.record import with_disks
from agent.guests.networking import provide_tag_networks
from agent.guests.numbers.holding import reserving_number
from agent.guests.settings.events import creating
from agent.guests.settings.kept import read_kept
from agent.node.guest_lock import lock_guest
from agent.ownership.identity import GuestId, find_guests
from agent.ownership.keys import check_name, format_guest_key, make_guest_key
from agent.ownership.names import check_name_free


def restore_guest(
    source: Source,
    name: str,
    changes: RestoreChanges = RestoreChanges(),
    *,
    dry_run: bool = False,
    number: int | None = None,
    pool: str | None = None,
) -> Plan:
    """Restore a backup as `name`. Raises SlipwayError, also if that name is in use."""
    backup, cluster = source.backup, ClusterSnapshot()
    with (
        lock_guest(check_name(name), "restore", skip=dry_run),
        reserving_number(number, backup.kind, name, cluster, dry_run=dry_run),
    ):
        _check_possible(backup, name, changes, cluster)
        backup = replace(backup, restored_as=choose_identity(backup, name, cluster))
        saved = GuestId(make_guest_key(backup.kind, backup.guest), identify_backup(backup))
        former = None if backup.is_copy(name) else saved

        def create(commands: Sequence[Command]) -> Plan:
            if not dry_run:
                verify_checksums(backup.path)
            cluster.refresh()
            with creating(backup.kind, name, pool, cluster, dry_run=dry_run, former=former):
                return _apply(commands, dry_run=dry_run)

        def create_container(record: ContainerMetadata, config: ContainerConfig) -> Plan:
            volumes = containers_query.read_container_volumes(record.storage)
            text = with_disks(config.text, name, record)
            return create(
                containers.plan_container_restore(backup, record, volumes, text, name=name)
            )

        if backup.kind == "vm":
            new = prepare_vm(replace(source, backup=backup), name, changes, dry_run=dry_run)
            first = next((str(each.source) for each in new.volumes), "")
            fills = (step for steps in new.volumes.values() for step in steps)
            done = create((*fills, *plan.plan_define_vm(name, new.vm, first)))
        else:
            if name != backup.guest:
                check_container_name(name)
            done = restore_container(backup, name, changes, create_container)
        if not dry_run:
            provide_tag_networks(make_guest_key(backup.kind, name))
        return done


def choose_identity(backup: Backup, name: str, cluster: ClusterSnapshot) -> str:
    """Return a restored guest's identity. It returns under its own name; no two share one."""
    saved = GuestId(make_guest_key(backup.kind, name), identify_backup(backup))
    # The kept settings await a guest that a failed replacement has deleted.
    record = read_kept(saved, cluster) if saved.identity else None
    is_awaited = record and saved.key in record.keys
    if name == backup.guest or is_awaited:
        # The name is free, so a claim of that name is the lost guest's own.
        if (holder := find_guests(saved.identity).get(saved.identity, saved.key)) == saved.key:
            return saved.identity
        warn(f"{name} is a copy with new MAC addresses, because {format_guest_key(holder)} exists")
    return str(uuid4())


def _check_possible(
    backup: Backup, name: str, changes: RestoreChanges, cluster: ClusterSnapshot
) -> None:
    try:
        check_name_free(backup.kind, name, cluster)
    except SlipwayError as error:
        if error.code is ErrorCode.CONFLICT:
            error.hint = (
                "Use --as with an unused name. To restore over an existing guest, see: "
                "slipway backup replace --help"
            )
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


def _finish_if_creating(step: Command) -> Command:
    """Defer cancellation in a step that is undone only if it is known to have succeeded."""

    def guard(call: Callable[[], object]) -> object:
        with uninterruptible():
            return call()

    return replace(step, guard=guard) if step.makes and not step.guard else step
