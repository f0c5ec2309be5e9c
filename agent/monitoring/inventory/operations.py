"""The operations on the inventory of the whole cluster."""

from __future__ import annotations

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.guests.numbers.model import NumberedGuest
from agent.monitoring.inventory import collection
from agent.monitoring.inventory.model import GuestState, Inventory


class GuestStateRequest(Request):
    """Names a guest and its node, as `guest.numbers` lists them."""

    guest: NumberedGuest


@operation("inventory", role=Role.VIEWER, changes=False)
def read_inventory(_request: Request, cluster: ClusterSnapshot) -> Inventory:
    """Read all nodes, guests and storages. This takes at most about four seconds."""
    return collection.collect_inventory(cluster)


@operation("inventory.guest", role=Role.VIEWER, changes=False)
def read_guest_state(request: GuestStateRequest, cluster: ClusterSnapshot) -> GuestState:
    """Read one guest's current state and usage."""
    return collection.collect_guest(request.guest, cluster)


@operation("inventory.invalidate-all", role=Role.VIEWER, changes=False)
def invalidate_inventories(_request: Request) -> None:
    """Make every member collect the inventory again before it next serves it."""
    collection.invalidate_everywhere()
