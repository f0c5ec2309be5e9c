"""The operation of `slipway backup replace`."""

from __future__ import annotations

import shlex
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
from agent.backup.model import KINDS, NamedBackup
from agent.backup.restore.operations import RestoreRequest, restore_backup, restore_guest
from agent.backup.options import FROM, NAMED_TARGET
from agent.backup.replacement.steps import Step, plan_replacement
from agent.backup.repository import access, editing
from agent.cluster.names import local_node_name
from agent.core.caller import Role, acting_as, current_caller
from agent.core.cancellation import raise_if_cancelled, uninterruptible
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import ChangeRequest, Plan, Request, operation
from agent.core.progress import listening, report_note
from agent.core.request_fields import OPEN, Open, Option
from agent.definitions.identity import GuestId, identify
from agent.definitions.keys import make_guest_key
from agent.definitions.names import check_name_free, is_on_this_node
from agent.definitions.owner import locate_guest
from agent.guests.changes import delete_guest
from agent.guests.numbers.operations import list_guest_numbers
from agent.guests.settings import attachment
from agent.guests.vm.disks.operations import list_vm_disks
from agent.guests.vm.model import NewName, VmQuery
from agent.node.guest_lock import lock_guests
from agent.runtime.dispatch import router


class ReplaceRequest(ChangeRequest):
    """A stopped guest, and its backup, by default its own newest.

    Without `storage`, a VM returns to the storage of its first disk, and a container's disks to the
    storages that the backup records.
    """

    guest: Open[str]
    target: Annotated[str, NAMED_TARGET, FROM]
    time: Annotated[
        str | None,
        OPEN,
        Option("time of the backup, as `list` shows it; default: the guest's own newest", "TIME"),
    ] = None
    storage: Annotated[
        str | None, OPEN, Option("storage for its disks; default: the guest's own", "STORAGE")
    ] = None
    source: Annotated[str | None, OPEN, Option("use the backup of this other guest", "GUEST")] = (
        None
    )
    name: Annotated[
        str | None, OPEN, Option("the guest's name afterwards", "NAME", "as", dest="name")
    ] = None
    pool: Annotated[PoolName | None, OPEN, Option("the guest's pool afterwards", "POOL")] = None
    volume_prefix: Open[NewName | None] = None


def _find_backup(request: ReplaceRequest) -> tuple[NamedBackup, BackupLabel]:
    """The present disks are deleted, so only the user may choose an older backup, or another's."""
    name, time = request.source or request.guest, request.time
    keys = [
        make_guest_key(kind, request.guest)
        for kind in KINDS
        if is_on_this_node(kind, request.guest)
    ]
    if keys and not request.source:
        found = (find_own_backup(request.target, identify(key), time) for key in keys)
        if own := next(filter(None, found), None):
            name, time = own.guest, own.time
        elif not time:
            raise SlipwayError(
                f"there is no backup of {request.guest} itself",
                hint="To use one of a former guest of that name, give its --time; see: "
                f"slipway backup list --from {request.target}",
                code=ErrorCode.NOT_FOUND,
            )
    if access.is_repository(request.target):
        restic = access.open_repository(request.target)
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
    locate=lambda request: locate_guest(request.guest),
    scope=GuestScope(None, "guest"),
)
def replace_guest(request: ReplaceRequest) -> Plan:
    """Replace a stopped guest with a backup. It keeps its number and the cluster's settings."""
    backup, label = _find_backup(request)
    key = make_guest_key(backup.kind, request.guest)
    old = next((each for each in list_guest_numbers(Request()) if each.key == key), None)
    if old is None:
        raise SlipwayError(
            f"there is no {backup.kind} {request.guest} to replace",
            hint=f"Run: slipway backup restore {request.guest} --from {request.target}",
            code=ErrorCode.NOT_FOUND,
        )
    restore = RestoreRequest(
        guest=backup.guest,
        target=request.target,
        storage=request.storage or (_find_storage(old.name) if backup.kind == "vm" else None),
        time=backup.time,
        name=request.name or old.name,
        number=old.number,
        volume_prefix=request.volume_prefix,
        pool=request.pool or pool_of(key) or None,
    )
    # The role on the guest ends with its deletion, so each step is admitted before that.
    caller, guest = current_caller(), identify(key)
    if caller.is_delegated:
        caller = replace(caller, role=Role.ANYONE, is_delegated=False)
    with acting_as(caller):
        admitted = router.admit(restore_backup, restore, caller)
        steps = plan_replacement(old, restore, label)
        with acting_as(admitted):
            _check_restorable(guest, restore, label)
        if request.dry_run:
            with listening(lambda _message: None):
                router.call(steps[0][0], steps[0][1].model_copy(update={"dry_run": True}))
            return Plan(commands=tuple(step.describe(values) for step, values in steps))
        with hold_backups(request.target, backup.guest):
            _run_trial(steps)
            with acting_as(admitted):
                _exchange(guest, restore)
    return Plan()


def _check_restorable(guest: GuestId, restore: RestoreRequest, label: BackupLabel) -> None:
    name, caller = restore.name or restore.guest, current_caller()
    if name != guest.name:
        check_name_free(guest.kind, name)
        new = GuestId(make_guest_key(guest.kind, name))
        attachment.check_new_name(new, attachment.read_own_settings(guest))
    elif attachment.has_twin(guest):
        raise SlipwayError(
            f"a VM and a container are named {name}",
            hint="Rename one of them first.",
            code=ErrorCode.CONFLICT,
        )
    role = read_rights().role_for_pool(replace(caller, role=Role.ANYONE), label.pool)
    if caller.is_delegated and (role < Role.ADMINISTRATOR or restore.pool != pool_of(guest.key)):
        raise SlipwayError(
            f"{caller.name} can replace {guest.name} only within its pool, with a pool's backup",
            hint="Restore the backup as another guest.",
            code=ErrorCode.FORBIDDEN,
        )


def _run_trial(steps: list[Step]) -> None:
    report_note("Verifying the backup by restoring a temporary copy")
    trial, *cleanup, _deletion, _restore = steps
    router.call_separately(*trial)
    with uninterruptible():
        for step in cleanup:
            router.call_separately(*step)
    raise_if_cancelled()


def _exchange(guest: GuestId, restore: RestoreRequest) -> None:
    new = GuestId(make_guest_key(guest.kind, restore.name or restore.guest))
    with lock_guests({guest.name, new.name}, "backup replace"), uninterruptible():
        if identify(guest.key) != guest:
            raise SlipwayError(f"{guest.name} has changed meanwhile", code=ErrorCode.CONFLICT)
        report_note(f"Replacing {guest.name}")
        delete_guest(guest.kind, guest.name, "replace", dry_run=False, successor=new.key)
        _restore_deleted_guest(restore, guest)


def _find_storage(vm: str) -> str | None:
    return next((x.storage for x in list_vm_disks(VmQuery(name=vm)) if x.storage), None)


def _restore_deleted_guest(restore: RestoreRequest, old: GuestId) -> None:
    try:
        restore_guest(restore, old)
    except (SlipwayError, OSError) as error:
        if is_on_this_node(old.kind, restore.name or restore.guest):
            raise
        values = restore.model_dump(include={"time", "storage", "number", "pool"})
        options = (f"--{name}={value}" for name, value in values.items() if value)
        name = [] if restore.name == restore.guest else [f"--as={restore.name}"]
        words = shlex.join([restore.guest, f"--from={restore.target}", *name, *options])
        raise SlipwayError(
            f"{old.name} was deleted, but its backup could not be restored: {error}",
            hint=f"Fix the cause, and run on {local_node_name()}: slipway backup restore {words}",
        ) from error
