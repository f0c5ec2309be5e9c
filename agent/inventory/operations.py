"""The operations on the inventory of the whole cluster."""

from __future__ import annotations

from agent.cluster import local_daemons
from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.inventory import collection
from agent.inventory.model import Inventory


@operation("inventory", role=Role.VIEWER, changes=False)
def read_inventory(_request: Request) -> Inventory:
    """Read all nodes, guests and storages. This takes at most about four seconds."""
    return collection.collect_inventory()


@operation("inventory.ha", role=Role.VIEWER, changes=False)
def read_ha_states(_request: Request) -> dict[str, str]:
    """Return the state of each HA-managed guest, by key."""
    return collection.read_ha_states() if local_daemons.is_cluster_configured() else {}


@operation("inventory.invalidate-all", role=Role.VIEWER, changes=False)
def invalidate_inventories(_request: Request) -> None:
    """Make every member collect the inventory again before it next serves it."""
    collection.invalidate_everywhere()
