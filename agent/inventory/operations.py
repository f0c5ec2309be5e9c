"""The operations on the inventory of the whole cluster."""

from __future__ import annotations

from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.guests.backup import schedule
from agent.guests.definitions.model import parse_guest_key
from agent.guests.numbers import table
from agent.guests.numbers.model import NumberedGuest
from agent.inventory import collection
from agent.inventory.model import GuestState, Inventory


class GuestStateRequest(Request):
    """Names a guest and its node, as `guest.numbers` lists them."""

    guest: NumberedGuest


@operation("inventory", role=Role.VIEWER, changes=False)
def read_inventory(_request: Request) -> Inventory:
    """Read all nodes, guests and storages. This takes at most about four seconds."""
    return collection.collect_inventory()


@operation("inventory.guest", role=Role.VIEWER, changes=False)
def read_guest_state(request: GuestStateRequest) -> GuestState:
    """Read one guest's current state and usage."""
    return collection.collect_guest(request.guest)


@operation("inventory.unscheduled", role=Role.VIEWER, changes=False)
def list_unscheduled_guests(_request: Request) -> frozenset[str]:
    """List the keys of the guests that no backup schedule of the cluster covers."""
    seen = table.read_snapshot()
    is_standalone = seen.claims is None
    found = (
        schedule.list_local_schedules() if is_standalone else schedule.parse_schedules(seen.texts)
    )
    if any(not each.guests for each in found.values()):
        return frozenset()
    covered = {name for each in found.values() for name in each.guests}
    return frozenset(key for key in seen.owners if parse_guest_key(key)[1] not in covered)


@operation("inventory.invalidate-all", role=Role.VIEWER, changes=False)
def invalidate_inventories(_request: Request) -> None:
    """Make every member collect the inventory again before it next serves it."""
    collection.invalidate_everywhere()
