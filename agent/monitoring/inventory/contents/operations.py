"""The operation that lists a storage's contents."""

from __future__ import annotations

from agent.access.scopes import ListScope, Visibility
from agent.backup.permissions import find_pool, role_for_backup
from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.core.request_fields import Open
from agent.guest_model.identity import qualify
from agent.monitoring.inventory.contents import query
from agent.monitoring.inventory.contents.model import ItemKind, StoredItem
from agent.ownership.identity import find_guests
from agent.ownership.keys import parse_guest_key


class ContentsRequest(Request):
    """A storage, and the kinds of its items. With `guest`, a key, only its disks are listed."""

    storage: Open[str]
    kinds: Open[tuple[ItemKind, ...]] = (
        "vm-disk",
        "container-disk",
        "iso",
        "cloud",
        "template",
        "backup",
    )
    guest: Open[str] = ""


def _identify(item: StoredItem) -> str:
    return qualify(item.owner, parse_guest_key(item.guest)[1])


def _keep_own_items(items: tuple[StoredItem, ...], visible: Visibility) -> tuple[StoredItem, ...]:
    def is_visible(item: StoredItem) -> bool:
        if item.kind == "backup":
            key, pool = item.guest_now or item.guest, find_pool(item.label, item.name)
            role = role_for_backup(visible.caller, key, pool, _identify(item))
            return role >= Role.VIEWER
        if item.kind in ("snippet", "volume", "archive"):
            return False
        return not item.guest or visible.has_key(item.guest)

    return tuple(filter(is_visible, items))


@operation("storage.contents", role=Role.VIEWER, changes=False, scope=ListScope(_keep_own_items))
def list_contents(request: ContentsRequest) -> tuple[StoredItem, ...]:
    """List the guests' disks, and the images, templates and backups in a storage of this node."""
    items = tuple(query.list_items(request.storage, request.kinds, request.guest))
    keys = find_guests(*map(_identify, items))
    return tuple(
        (
            x.model_copy(update={"guest_now": keys.get(_identify(x), "") if x.owner else x.guest})
            if x.kind == "backup"
            else x
        )
        for x in items
    )
