"""The steps that delete a guest to make room for a backup, once that is known to be restorable."""

from __future__ import annotations

from typing import Any

from agent.access.rights import read_rights
from agent.backup.labels import BackupLabel, read_backup_flags
from agent.backup.restore.operations import RestoreRequest, restore_backup
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import ChangeRequest, Operation, Request
from agent.core.progress import listening
from agent.definitions.keys import GuestKind, check_name, parse_guest_key
from agent.definitions.lxc.model import check_name as check_container_name
from agent.guests.container.model import ContainerRequest, SetRequest
from agent.guests.container.operations import change_settings, remove_container
from agent.guests.numbers.model import NumberedGuest
from agent.guests.numbers.operations import list_guest_numbers
from agent.guests.vm.model import SetRequest as VmSetRequest
from agent.guests.vm.model import VmRequest
from agent.guests.vm.operations import change_vm_settings, delete_stopped_vm
from agent.runtime.dispatch.router import admit, call

Step = tuple[Operation[Any, Any], ChangeRequest]


def plan_replacement(old: NumberedGuest, restore: RestoreRequest, label: BackupLabel) -> list[Step]:
    """Return the steps that replace a guest with a backup of its kind. Raises SlipwayError.

    The guest is deleted only after a trial has restored the whole backup beside it. The trial
    cannot become the guest, because a copy has another UUID and other MAC addresses.
    """
    _check_possible_after_deletion(old, restore, label)
    kind, name = parse_guest_key(old.key)
    _check_no_excluded_disk(old.key, label)
    trial = f"restore-check-{old.number}"
    checks = [_plan_deletion(kind, name)]
    # The old guest itself may still have the name, or the files that the restore creates.
    if name != restore.name and old.number != label.number:
        checks.append((restore_backup, restore.model_copy(update={"number": None})))
    with listening(lambda _message: None):
        for operation, request in checks:
            call(operation, request.model_copy(update={"dry_run": True}), old.node)
    return [
        (restore_backup, restore.model_copy(update={"name": trial, "number": None})),
        _plan_unprotection(kind, trial),
        _plan_deletion(kind, trial),
        _plan_deletion(kind, name),
        (restore_backup, restore),
    ]


def _check_no_excluded_disk(key: str, label: BackupLabel) -> None:
    kind, name = parse_guest_key(key)
    for disk, is_saved in read_backup_flags(key).items():
        if disk in label.excluded.split("\n"):
            which, remedy = "this backup excludes", "delete it yourself."
        elif not is_saved:
            which, remedy = (
                "backups exclude",
                f"run: slipway {kind} disk set {name} {disk} --backup",
            )
        else:
            continue
        raise SlipwayError(
            f"replacing {name} would delete its disk {disk}, which {which}",
            hint=f"Restore the backup with --as. To delete that disk anyway, first {remedy}",
            code=ErrorCode.CONFLICT,
        )


def _plan_unprotection(kind: GuestKind, name: str) -> Step:
    if kind == "vm":
        return change_vm_settings, VmSetRequest(name=name, protected=False)
    return change_settings, SetRequest(name=name, protected=False)


def _plan_deletion(kind: GuestKind, name: str) -> Step:
    if kind == "vm":
        return delete_stopped_vm, VmRequest(name=name)
    return remove_container, ContainerRequest(name=name)


def _check_possible_after_deletion(
    old: NumberedGuest, restore: RestoreRequest, label: BackupLabel
) -> None:
    """Check what the trial cannot, because it has another name and the guest still exists."""
    caller, name = current_caller(), restore.name or restore.guest
    kind, old_name = parse_guest_key(old.key)
    admit(restore_backup, restore, caller)
    (check_name if kind == "vm" or name == restore.guest else check_container_name)(name)
    # A renamed guest still has the UUID and the volumes that the restore would create.
    others = {guest.number for guest in list_guest_numbers(Request())} - {old.number}
    if name == restore.guest and label.number in others:
        raise SlipwayError(
            f"this is a backup of guest {label.number}, which exists under another name",
            hint="Choose another backup, or restore this one as a new guest.",
            code=ErrorCode.CONFLICT,
        )
    role = read_rights().role_for_pool(caller, label.pool)
    if restore.guest == old_name and role < Role.ADMINISTRATOR:
        raise SlipwayError(
            f"{caller.name} cannot replace {old_name} with a backup from before it joined the pool",
            hint="Restore the backup as another guest, and then delete this one.",
            code=ErrorCode.FORBIDDEN,
        )
