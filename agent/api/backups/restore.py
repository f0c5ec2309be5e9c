"""The steps with which a guest is created from a backup."""

from __future__ import annotations

from typing import Literal

from agent.api.errors import invalid
from agent.api.guests import GuestRef, find_guest, list_guests, require_free
from agent.api.inventory import call_as_reader
from agent.api.labels import make_unique_name, plan_label
from agent.api.qemu.drives_change import name_volumes
from agent.api.steps import Step
from agent.api.storages.catalogue import find_storage
from agent.api.storages.contents import find_volume
from agent.api.volume_ids import parse_volume_id, resolve_disk_storage
from agent.backup.replacement.operations import ReplaceRequest, replace_guest
from agent.backup.restore.operations import RestoreRequest, restore_backup
from agent.core.operation import Request
from agent.guests.numbers.operations import list_guest_numbers
from agent.ownership.keys import GuestKind, parse_guest_key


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
        name: By default the saved name, or that of the guest whose own backup replaces it.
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
    label, keeps_name = name, old and item.guest_now == old.key
    name = name or (old.name if old and keeps_name and not unique else saved_name)
    if unique and label == saved_name:
        raise invalid("unique", "only a guest with another name gets new MAC addresses")
    if unique and keeps_name:
        raise invalid("unique", "a guest that is restored in place keeps its MAC addresses")
    if name in taken or (unique and not label):
        name = make_unique_name(name, vmid)
    labelling = plan_label(kind, name, label or name)
    content: Literal["images", "rootdir"] = "images" if kind == "vm" else "rootdir"
    values = {
        "target": target.name,
        "time": item.name,
        "storage": resolve_disk_storage("storage", storage, node, content) if storage else None,
        "pool": pool or None,
    }
    if kind == "vm":
        values["volume_prefix"] = name_volumes(vmid)
    if old is None:
        restore = RestoreRequest(guest=saved_name, name=name, number=vmid, **values)
        return name, [(restore_backup, restore), *labelling]
    changed = {"source": saved_name, "name": name}
    changed = {key: each for key, each in changed.items() if each != old.name}
    return name, [(replace_guest, ReplaceRequest(guest=old.name, **values, **changed)), *labelling]


def _find_replaced(vmid: int, kind: GuestKind, node: str, force: bool) -> GuestRef | None:
    if force and any(guest.vmid == vmid for guest in list_guests()):
        return find_guest(vmid, kind, node)
    require_free(vmid)
    return None
