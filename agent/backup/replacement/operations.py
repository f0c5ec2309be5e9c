"""The operation of `slipway backup replace`."""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import replace
from typing import Annotated

from agent.access.model import PoolName
from agent.access.rights import pool_of, read_rights
from agent.access.scopes import GuestScope
from agent.backup import executor
from agent.backup.folders import resolve_backup_target
from agent.backup.holding import hold_backups
from agent.backup.labels import BackupLabel, read_label
from agent.backup.lookup import find_own_backup
from agent.backup.model import KINDS, NamedBackup, identify_backup
from agent.backup.options import FROM, NAMED_TARGET
from agent.backup.permissions import find_pool
from agent.backup.replacement.containers import replace_container
from agent.backup.replacement.vms import replace_vm
from agent.backup.repository import access, editing
from agent.backup.restore.executor import choose_identity
from agent.backup.restore.model import RestoreChanges
from agent.backup.restore.operations import RestoreRequest, restore_backup
from agent.backup.restore.source import Source, open_backup
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Caller, Role, acting_as, current_caller
from agent.core.cancellation import uninterruptible
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import ChangeRequest, Plan, Request, operation
from agent.core.request_fields import OPEN, Open, Option
from agent.guest_model.lxc.model import check_name as check_container_name
from agent.guests.changes import rename_guest
from agent.guests.networking import provide_tag_networks
from agent.guests.numbers.model import NumberedGuest
from agent.guests.numbers.operations import list_guest_numbers
from agent.guests.settings import attachment
from agent.guests.vm.model import NewName
from agent.node.guest_lock import lock_guests
from agent.ownership.identity import GuestId, find_guests, identify
from agent.ownership.keys import check_name, make_guest_key
from agent.ownership.names import is_on_this_node
from agent.ownership.owner import locate_guest
from agent.runtime.dispatch import router


class ReplaceRequest(ChangeRequest):
    """A stopped guest, and its backup, by default its own newest.

    Without `storage`, each disk goes to the storage of the disk that it replaces, or else to the
    one that it had.
    """

    guest: Open[str]
    target: Annotated[str, NAMED_TARGET, FROM]
    time: Annotated[
        str | None,
        OPEN,
        Option("time of the backup, as `list` shows it; default: the guest's own newest", "TIME"),
    ] = None
    storage: Annotated[
        str | None, OPEN, Option("storage for its disks; default: each disk's own", "STORAGE")
    ] = None
    source: Annotated[str | None, OPEN, Option("use the backup of this other guest", "GUEST")] = (
        None
    )
    name: Annotated[
        str | None, OPEN, Option("the guest's name afterwards", "NAME", "as", dest="name")
    ] = None
    pool: Annotated[PoolName | None, OPEN, Option("the guest's pool afterwards", "POOL")] = None
    volume_prefix: Open[NewName | None] = None


def _find_backup(
    request: ReplaceRequest, cluster: ClusterSnapshot
) -> tuple[NamedBackup, BackupLabel]:
    """The present disks are deleted, so only the user may choose an older backup, or another's."""
    name, time = request.source or request.guest, request.time
    keys = [
        make_guest_key(kind, request.guest)
        for kind in KINDS
        if is_on_this_node(kind, request.guest)
    ]
    if keys and not request.source:
        found = (find_own_backup(request.target, identify(key), time, cluster) for key in keys)
        if own := next(filter(None, found), None):
            name, time = own.guest, own.time
        elif not time:
            raise SlipwayError(
                f"there is no backup of {request.guest} itself",
                hint="To use one of a former guest of that name, give its --time; see: "
                f"slipway backup list --from {request.target}",
                code=ErrorCode.NOT_FOUND,
            )
    if access.is_repository(request.target, cluster):
        restic = access.open_repository(request.target, cluster)
        time = time or editing.find_backup(restic, name, None).time
        saved = editing.find_readable_backup(restic, name, time)
        return saved, saved.label
    backup = executor.find_backup(name, resolve_backup_target(request.target), time)
    return backup, read_label(backup.path)


@operation(
    "backup.replace",
    role=Role.ADMINISTRATOR,
    changes=True,
    task=True,
    locate=lambda request: locate_guest(request.guest, None, ClusterSnapshot()),
    scope=GuestScope(None, "guest"),
)
def replace_guest(request: ReplaceRequest, cluster: ClusterSnapshot) -> Plan:
    """Replace a stopped guest with a backup. It keeps its number and the cluster's settings."""
    backup, label = _find_backup(request, cluster)
    key = make_guest_key(backup.kind, request.guest)
    old = next((each for each in list_guest_numbers(Request(), cluster) if each.key == key), None)
    if old is None:
        raise SlipwayError(
            f"there is no {backup.kind} {request.guest} to replace",
            hint=f"Run: slipway backup restore {request.guest} --from {request.target}",
            code=ErrorCode.NOT_FOUND,
        )
    name, pool = request.name or old.name, request.pool or pool_of(key) or None
    guest, dry_run = identify(key), request.dry_run
    _check_possible(old, name, backup, label)
    restore = RestoreRequest(guest=backup.guest, target=request.target, name=name, pool=pool)
    with (
        acting_as(_admit(guest, restore, find_pool(label, backup.time))),
        lock_guests({old.name, name}, "backup replace", skip=dry_run),
        nullcontext() if dry_run else hold_backups(request.target, backup.guest),
        open_backup(request.target, backup.guest, backup.time) as source,
    ):
        cluster.refresh()
        if identify(key) != guest:
            raise SlipwayError(f"{guest.name} has changed meanwhile", code=ErrorCode.CONFLICT)
        new_pool = pool if pool != (pool_of(key) or None) else None
        defaults = attachment.list_pool_settings(new_pool, cluster)
        renaming = (
            rename_guest(guest.kind, old.name, name, cluster, dry_run=True)
            if name != old.name
            else None
        )
        plan = _replace(source, guest, request, cluster)
        if dry_run:
            return plan + (renaming or Plan())
        with uninterruptible():
            provide_tag_networks(key)
            cluster.refresh()
            attachment.attach(identify(key), defaults, cluster)
            if renaming:
                cluster.refresh()
                rename_guest(guest.kind, old.name, name, cluster, dry_run=False)
    return plan


def _replace(
    source: Source, guest: GuestId, request: ReplaceRequest, cluster: ClusterSnapshot
) -> Plan:
    backup, name = source.backup, guest.name
    backup = replace(backup, restored_as=guest.identity or choose_identity(backup, name, cluster))
    changes = RestoreChanges(
        request.storage,
        volume_prefix=request.volume_prefix,
        # The guest takes the place of a deleted one, but not the addresses of an existing one.
        connect=not find_guests(identify_backup(backup)),
    )
    if guest.kind == "vm":
        return replace_vm(replace(source, backup=backup), name, changes, dry_run=request.dry_run)
    return replace_container(backup, name, changes, dry_run=request.dry_run)


def _check_possible(old: NumberedGuest, name: str, backup: NamedBackup, label: BackupLabel) -> None:
    (check_name if backup.kind == "vm" or name == old.name else check_container_name)(name)
    if name == old.name and attachment.has_twin(GuestId(old.key)):
        raise SlipwayError(
            f"a VM and a container are named {name}",
            hint="Rename one of them first.",
            code=ErrorCode.CONFLICT,
        )
    others = {guest.number for guest in list_guest_numbers(Request())} - {old.number}
    if name == backup.guest and label.number in others:
        raise SlipwayError(
            f"this is a backup of guest {label.number}, which exists under another name",
            hint="Choose another backup, or restore this one as a new guest.",
            code=ErrorCode.CONFLICT,
        )


def _admit(guest: GuestId, restore: RestoreRequest, saved_pool: str | None) -> Caller:
    """A role on the guest alone is not enough: the caller must be allowed to restore the backup."""
    caller = current_caller()
    if caller.is_delegated:
        caller = replace(caller, role=Role.ANYONE, is_delegated=False)
    with acting_as(caller):
        admitted = router.admit(restore_backup, restore, caller)
    if not admitted.is_delegated:
        return admitted
    if read_rights().role_for_pool(caller, saved_pool or "") < Role.ADMINISTRATOR:
        reason = "with a backup from before it joined the pool, or from another pool"
    elif restore.pool != pool_of(guest.key):
        reason = "and move it to another pool"
    else:
        return admitted
    raise SlipwayError(
        f"{caller.name} cannot replace {guest.name} {reason}",
        hint="Restore the backup as another guest.",
        code=ErrorCode.FORBIDDEN,
    )
