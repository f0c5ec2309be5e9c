"""The operations that read the guests' numbers. Listing them assigns the missing ones."""

from __future__ import annotations

from agent.access.scopes import SHARED, ListScope
from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.guests.numbers import plan, table
from agent.guests.numbers.model import TABLE, NumberedGuest, NumberTable
from agent.ownership import owner
from agent.ownership.keys import CLAIMS, parse_claim


class NumberRequest(Request):
    """A guest's number."""

    number: int


@operation(
    "guest.numbers",
    role=Role.VIEWER,
    changes=False,
    scope=ListScope(lambda rows, visible: tuple(x for x in rows if visible.has_key(x.key))),
)
def list_guest_numbers(_request: Request, cluster: ClusterSnapshot) -> tuple[NumberedGuest, ...]:
    """List the cluster's guests by number. Without quorum, those that have none are left out."""
    return table.list_numbered_guests(table.read_numbered_snapshot(cluster))


@operation("guest.numbers.find", role=Role.VIEWER, changes=False)
def find_numbered_guest(request: NumberRequest, cluster: ClusterSnapshot) -> NumberedGuest | None:
    """Return the guest with this number, as the list has it."""
    if local_daemons.is_cluster_configured() and (found := _find_settled(request.number, cluster)):
        return found
    listed = list_guest_numbers(Request(), cluster)
    return next((guest for guest in listed if guest.number == request.number), None)


def _find_settled(number: int, cluster: ClusterSnapshot) -> NumberedGuest | None:
    """Read only one claim. A guest without a number may be a renamed one, which keeps its own."""
    texts = cluster.texts()
    keys = {entry.number: entry.key for entry in (TABLE.read(texts) or NumberTable()).entries}
    key = keys.get(number)
    claim = parse_claim(texts, key) if key else None
    if not (key and claim and claim.node in owner.list_members()):
        return None
    if set(CLAIMS.list_keys(texts)).difference(keys.values()):
        return None
    return NumberedGuest(number, key, owner.read_active_nodes([key], cluster).get(key, claim.node))


@operation("guest.numbers.used", role=Role.VIEWER, changes=False, scope=SHARED)
def list_used_numbers(_request: Request, cluster: ClusterSnapshot) -> frozenset[int]:
    """List the numbers that a new guest cannot have."""
    seen = table.read_snapshot(cluster)
    return frozenset(plan.list_used_numbers(table.plan_entries(seen), seen.owners))
