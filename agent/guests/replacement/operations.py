"""The operation of `slipway backup replace`."""

from __future__ import annotations

import shlex
from dataclasses import replace

from agent.access.rights import pool_of
from agent.access.scopes import GuestScope
from agent.cluster.names import local_node_name
from agent.core.caller import Role, acting_as, current_caller
from agent.core.cancellation import raise_if_cancelled, uninterruptible
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import ChangeRequest, Plan, Request, operation
from agent.core.progress import report_note
from agent.dispatch import router
from agent.guests.backup import executor
from agent.guests.backup.folders import resolve_backup_target
from agent.guests.backup.holding import hold_backups
from agent.guests.backup.labels import BackupLabel, read_label
from agent.guests.backup.model import NamedBackup
from agent.guests.backup.operations import RestoreRequest, restore_backup
from agent.guests.backup.repository import access, editing
from agent.guests.definitions.model import make_guest_key
from agent.guests.definitions.owner import locate_guest
from agent.guests.numbers.operations import list_guest_numbers
from agent.guests.replacement.steps import Step, plan_replacement
from agent.guests.vms.disks.operations import list_vm_disks
from agent.guests.vms.model import VmQuery


class ReplaceRequest(ChangeRequest):
    """A stopped guest, and its backup, by default the newest.

    Without `storage`, a VM returns to the storage of its first disk, and a container's disks to the
    storages that the backup records.
    """

    guest: str
    target: str
    time: str | None = None
    storage: str | None = None


def _find_backup(request: ReplaceRequest) -> tuple[NamedBackup, BackupLabel]:
    if access.is_repository(request.target):
        restic = access.open_repository(request.target)
        # The present disks are deleted, so only the user may choose an older backup.
        time = request.time or editing.find_backup(restic, request.guest, None).time
        saved = editing.find_readable_backup(restic, request.guest, time)
        return saved, saved.label
    backup = executor.find_backup(
        request.guest, resolve_backup_target(request.target), request.time
    )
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
    """Replace a stopped guest with a backup. It keeps its number and its pool."""
    backup, label = _find_backup(request)
    key = make_guest_key(backup.kind, backup.guest)
    old = next((each for each in list_guest_numbers(Request()) if each.key == key), None)
    if old is None:
        raise SlipwayError(
            f"there is no {backup.kind} {backup.guest} to replace",
            hint=f"Run: slipway backup restore {backup.guest} --from {request.target}",
            code=ErrorCode.NOT_FOUND,
        )
    restore = RestoreRequest(
        **request.model_dump(exclude={"dry_run", "time", "storage"}),
        storage=request.storage or (_find_storage(backup.guest) if backup.kind == "vm" else None),
        time=backup.time,
        name=backup.guest,
        number=old.number,
        pool=pool_of(key) or None,
    )
    # The role on the guest ends with its deletion, so each step must be admitted separately.
    caller = current_caller()
    if caller.is_delegated:
        caller = replace(caller, role=Role.ANYONE, is_delegated=False)
    with acting_as(caller):
        steps = plan_replacement(old, restore, label)
        if request.dry_run:
            return Plan(commands=tuple(step.describe(values) for step, values in steps))
        with hold_backups(request.target, backup.guest):
            _run_steps(steps, restore)
    return Plan()


def _run_steps(steps: list[Step], restore: RestoreRequest) -> None:
    report_note("Verifying the backup by restoring a temporary copy")
    trial, *cleanup, deletion, _ = steps
    router.call_separately(*trial)
    with uninterruptible():
        for step in cleanup:
            router.call_separately(*step)
    raise_if_cancelled()
    report_note(f"Replacing {restore.guest}")
    with uninterruptible():
        router.call_separately(*deletion)
        _restore_deleted_guest(restore)


def _find_storage(vm: str) -> str | None:
    return next((x.storage for x in list_vm_disks(VmQuery(name=vm)) if x.storage), None)


def _restore_deleted_guest(restore: RestoreRequest) -> None:
    try:
        router.call_separately(restore_backup, restore)
    except (SlipwayError, OSError) as error:
        values = restore.model_dump(include={"time", "storage", "number", "pool"})
        options = (f"--{name}={value}" for name, value in values.items() if value)
        words = shlex.join([restore.guest, f"--from={restore.target}", *options])
        raise SlipwayError(
            f"{restore.guest} was deleted, but its backup could not be restored: {error}",
            hint=f"Fix the cause, and run on {local_node_name()}: slipway backup restore {words}",
        ) from error
