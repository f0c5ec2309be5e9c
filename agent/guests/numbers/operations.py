"""The operations that read the guests' numbers. Listing them assigns the missing ones."""

from __future__ import annotations

from agent.access.scopes import SHARED, ListScope
from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.guests.numbers import plan, table
from agent.guests.numbers.model import NumberedGuest


@operation(
    "guest.numbers",
    role=Role.VIEWER,
    changes=False,
    scope=ListScope(lambda rows, visible: tuple(x for x in rows if visible.has_key(x.key))),
)
def list_guest_numbers(_request: Request) -> tuple[NumberedGuest, ...]:
    """List the cluster's guests by number. Without quorum, those that have none are left out."""
    return table.list_numbered_guests(table.read_numbered_snapshot())


@operation("guest.numbers.used", role=Role.VIEWER, changes=False, scope=SHARED)
def list_used_numbers(_request: Request) -> frozenset[int]:
    """List the numbers that a new guest cannot have."""
    seen = table.read_snapshot()
    return frozenset(plan.list_used_numbers(table.plan_entries(seen), seen.owners))
