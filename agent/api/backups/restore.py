"""The steps with which a guest is created from a backup."""

from __future__ import annotations

from agent.access.rights import pool_of
from agent.api.errors import invalid
from agent.api.guests import GuestRef, find_guest, list_guests, require_free
from agent.api.inventory import call_as_reader
from agent.api.steps import Step
from agent.api.storages.catalogue import find_storage
from agent.api.storages.contents import find_volume
from agent.api.volume_ids import parse_volume_id, resolve_storage
from agent.core.operation import Request
from agent.guests.backup.operations import RestoreRequest, restore_backup
from agent.guests.definitions.model import GuestKind, parse_guest_key
from agent.guests.numbers.model import NumberedGuest
from agent.guests.numbers.operations import list_guest_numbers
from agent.guests.replacement.steps import plan_replacement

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
    if old is None:
        return name, [(restore_backup, restore)]
    return name, [*plan_replacement(NumberedGuest(vmid, old.key, old.node), restore, item.label)]


def _find_replaced(vmid: int, kind: GuestKind, node: str, force: bool) -> GuestRef | None:
    if force and any(guest.vmid == vmid for guest in list_guests()):
        return find_guest(vmid, kind, node)
    require_free(vmid)
    return None
