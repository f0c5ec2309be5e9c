"""The items of a storage, with their volume IDs and VMIDs."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import datetime
from http import HTTPStatus

from agent.api.errors import ApiError
from agent.api.guests import GUEST_TYPES, list_guests
from agent.api.storages.catalogue import ListedStorage
from agent.api.volume_ids import IMG, VolumeId, format_disk_id, hide_format
from agent.backup.model import TIME_FORMAT
from agent.monitoring.inventory.contents.model import ItemKind, StoredItem
from agent.monitoring.inventory.contents.operations import ContentsRequest, list_contents
from agent.ownership.keys import parse_guest_key
from agent.runtime.dispatch.router import call
from agent.storage.sources import INDEPENDENT_NAME

CONTENTS: dict[ItemKind, str] = {
    "vm-disk": "images",
    "container-disk": "rootdir",
    "iso": "iso",
    "cloud": "import",
    "template": "vztmpl",
    "backup": "backup",
    "snippet": "snippets",
    "volume": "images",
}


@dataclass(frozen=True)
class ListedVolume:
    """An item as clients know it. A backup has the VMID that its guest had at the time."""

    volid: str
    vmid: int | None
    item: StoredItem


def list_volumes(
    storage: ListedStorage, node: str, contents: Collection[str], vmid: int | None = None
) -> list[ListedVolume]:
    """Return what the caller may see of these contents, or only the items of one VMID."""
    kinds = tuple(kind for kind, content in CONTENTS.items() if content in contents)
    kinds += ("cloud",) if "iso" in contents and "cloud" not in kinds else ()
    has_guests = {"images", "rootdir", "backup"} & set(contents)
    numbers = {guest.key: guest.vmid for guest in list_guests()} if has_guests else {}
    key = next((key for key, number in numbers.items() if number == vmid), "")
    request = ContentsRequest(storage=storage.name, kinds=kinds, guest=key)
    items = call(list_contents, request, node)
    images = [
        x.model_copy(update={"kind": "iso"})
        for x in items
        if x.kind == "cloud" and x.name.endswith(IMG)
    ]
    volumes = (
        _identify(storage.id, x, numbers) for x in (*items, *images) if CONTENTS[x.kind] in contents
    )
    return [each for each in volumes if vmid in (None, each.vmid)]


def find_volume(storage: ListedStorage, node: str, volume: VolumeId) -> ListedVolume:
    """Return an item. Raises ApiError if there is none that the caller may see."""
    contents = ("images", "rootdir") if volume.content == "images" else (volume.content,)
    found = [
        each
        for each in list_volumes(storage, node, contents)
        if volume.name in (re.split("[:/]", each.volid)[-1], each.item.name)
    ]
    if len(found) != 1:
        problem = "is ambiguous" if found else "does not exist"
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"volume '{volume}' {problem}")
    return found[0]


def _identify(storage: str, item: StoredItem, numbers: Mapping[str, int]) -> ListedVolume:
    vmid = item.label.number or numbers.get(item.guest)
    if independent := re.fullmatch(INDEPENDENT_NAME, item.name) if item.kind == "volume" else None:
        vmid = int(independent["number"])
    if item.kind in ("vm-disk", "container-disk", "volume"):
        name = hide_format(storage, item.name)
        item = item if name == item.name else item.model_copy(update={"format": "raw"})
        return ListedVolume(format_disk_id(storage, name, vmid), vmid, item)
    name = item.name
    if item.kind == "backup":
        kind, guest = parse_guest_key(item.guest)
        time = datetime.strptime(f"{item.name}+0000", f"{TIME_FORMAT}%z")
        # The ID of a backup that has recorded no number must not depend on the current guests.
        name = f"vzdump-{GUEST_TYPES[kind]}-{item.label.number or guest}-{time:%Y_%m_%d-%H_%M_%S}"
    return ListedVolume(f"{storage}:{CONTENTS[item.kind]}/{name}", vmid, item)
