"""The steps with which a guest is created from a backup."""

from __future__ import annotations

from agent.access.rights import pool_of, read_rights
from agent.api.errors import invalid
from agent.api.guests import GuestRef, find_guest, list_guests, require_free
from agent.api.inventory import call_as_reader
from agent.api.steps import Step
from agent.api.storages.catalogue import find_storage
from agent.api.storages.contents import find_volume
from agent.api.volume_ids import parse_volume_id, resolve_storage
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.core.progress import listening
from agent.dispatch.router import admit, call
from agent.guests.backup.operations import RestoreRequest, restore_backup
from agent.guests.container_lifecycle.model import ContainerRequest, SetRequest
from agent.guests.container_lifecycle.operations import change_settings, remove_container
from agent.guests.containers.model import check_name as check_container_name
from agent.guests.contents.model import StoredItem
from agent.guests.definitions.model import GuestKind, check_name, parse_guest_key
from agent.guests.numbers.operations import list_guest_numbers
from agent.guests.vms.model import SetRequest as VmSetRequest
from agent.guests.vms.model import VmRequest
from agent.guests.vms.operations import change_vm_settings, delete_stopped_vm

# This leaves room for a VMID in a container's name.
MAX_STEM_CHARACTERS = 50


def restore_steps(
    kind: GuestKind,
    vmid: int,
    node: str,
    archive: str,
    *,
    name: str | None = None,
    storage: str | None = None,
    pool: str | None = None,
    force: bool = False,
    unique: bool = False,
) -> tuple[str, list[Step]]:
    """Return the restored guest's name, and the steps for a task on `node`. Raises ApiError.

    Args:
        archive: The backup's volume ID.
        name: By default the saved name, followed by the VMID if another guest has that name.
        force: A stopped guest with this VMID is replaced.
        unique: The guest must get new MAC addresses, which it does under any other name.
    """
    parameter = "archive" if kind == "vm" else "ostemplate"
    try:
        volume = parse_volume_id(archive)
    except ValueError as error:
        raise invalid(parameter, str(error)) from None
    if volume.content != "backup":
        raise invalid(parameter, "use a volume ID of the form STORAGE:backup/NAME")
    target = find_storage(volume.storage, node)
    item = find_volume(target, node, volume).item
    saved_kind, saved_name = parse_guest_key(item.guest)
    if saved_kind != kind:
        raise invalid(parameter, "it is a backup of the other kind of guest")
    old = _find_replaced(vmid, kind, node, force)
    taken = {x.name for x in call_as_reader(list_guest_numbers, Request()) if x.number != vmid}
    copy_name = f"{saved_name[:MAX_STEM_CHARACTERS]}-{vmid}"
    name = name or (copy_name if unique or saved_name in taken else saved_name)
    if unique and name == saved_name:
        raise invalid("unique", "only a guest with another name gets new MAC addresses")
    if name in taken:
        raise invalid("name" if kind == "vm" else "hostname", f"the guest {name} already exists")
    restore = RestoreRequest(
        guest=saved_name,
        target=target.name,
        time=item.name,
        name=name,
        storage=resolve_storage(storage, node) if storage else None,
        number=vmid,
        pool=pool or (pool_of(old.key) if old else "") or None,
    )
    return name, [*_plan_replacement(old, restore, item), (restore_backup, restore)]


def _find_replaced(vmid: int, kind: GuestKind, node: str, force: bool) -> GuestRef | None:
    if force and any(guest.vmid == vmid for guest in list_guests()):
        return find_guest(vmid, kind, node)
    require_free(vmid)
    return None


def _plan_replacement(
    old: GuestRef | None, restore: RestoreRequest, backup: StoredItem
) -> list[Step]:
    """The guest is deleted only after a trial has restored the whole backup beside it.

    The trial cannot become the guest, because a copy has another UUID and other MAC addresses.
    """
    if old is None:
        return []
    _check_possible_after_deletion(old, restore, backup)
    name = f"restore-check-{old.vmid}"
    trial = restore.model_copy(update={"name": name, "number": None})
    checks = [_plan_deletion(old.kind, old.name)]
    # The old guest itself may still have the name, or the files that the restore creates.
    if old.name != restore.name and old.vmid != backup.label.number:
        checks.append((restore_backup, restore.model_copy(update={"number": None})))
    with listening(lambda _message: None):
        for operation, request in checks:
            call(operation, request.model_copy(update={"dry_run": True}), old.node)
    return [
        (restore_backup, trial),
        _plan_unprotection(old.kind, name),
        _plan_deletion(old.kind, name),
        _plan_deletion(old.kind, old.name),
    ]


def _plan_unprotection(kind: GuestKind, name: str) -> Step:
    if kind == "vm":
        return change_vm_settings, VmSetRequest(name=name, protected=False)
    return change_settings, SetRequest(name=name, protected=False)


def _plan_deletion(kind: GuestKind, name: str) -> Step:
    if kind == "vm":
        return delete_stopped_vm, VmRequest(name=name)
    return remove_container, ContainerRequest(name=name)


def _check_possible_after_deletion(
    old: GuestRef, restore: RestoreRequest, backup: StoredItem
) -> None:
    """Check what the trial cannot, because it has another name and the guest still exists."""
    caller, name = current_caller(), restore.name or restore.guest
    admit(restore_backup, restore, caller)
    (check_name if old.kind == "vm" or name == restore.guest else check_container_name)(name)
    role = read_rights().role_for_pool(caller, backup.label.pool)
    if backup.guest == old.key and role < Role.ADMINISTRATOR:
        raise SlipwayError(
            f"{caller.name} cannot replace {old.name} with a backup from before it joined the pool",
            hint="Restore the backup with another VMID, and then delete the guest.",
            code=ErrorCode.FORBIDDEN,
        )
