"""Finds the guests of all nodes by kind, node, tag, pool and state."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, ClassVar, Literal

from pydantic import Field

from agent.access.model import PoolName
from agent.access.operations import list_pools
from agent.access.scopes import ListScope, Visibility
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.errors import TransientError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.request_fields import OPEN, Open, Option
from agent.guests.metadata import Tags
from agent.monitoring.inventory import collection
from agent.monitoring.inventory.model import GuestEntry
from agent.ownership.keys import GuestKind

State = Literal["running", "paused", "stopped", "unknown"]


class GuestFilter(Request):
    """The conditions that a guest must all meet. None admits every guest."""

    OPTION_GROUP: ClassVar[str] = "filters"

    kind: Open[GuestKind | None] = None
    node: Open[Annotated[str, Field(min_length=1)] | None] = None
    tags: Annotated[Tags, OPEN, Option("only guests that have this tag", "TAG", "tag")] = ()
    pool: Annotated[PoolName | None, OPEN, Option("only the guests in this pool", "POOL")] = None
    state: Annotated[State | None, OPEN, Option("only guests in this state")] = None


class GuestSummary(LenientModel):
    """A guest in a list. A size is 0 if it is unlimited or unknown.

    Attributes:
        state: It is unknown if the guest's node did not respond.
        disk_bytes: The size of its first disk.
    """

    number: int
    kind: GuestKind
    name: str
    node: str
    state: State
    cores: float
    memory_bytes: int
    disk_bytes: int
    pool: str
    tags: tuple[str, ...]
    template: bool


def _keep_visible(guests: Iterable[GuestSummary], visible: Visibility) -> object:
    return tuple(each for each in guests if visible.has_guest(each.name, each.kind))


@operation("guest.search", role=Role.VIEWER, changes=False, scope=ListScope(_keep_visible))
def search_guests(request: GuestFilter, cluster: ClusterSnapshot) -> tuple[GuestSummary, ...]:
    """List the matching guests by number. This takes at most about four seconds."""
    entries = collection.collect_inventory(cluster).guests
    if entries is None:
        raise TransientError(
            "the cluster's records cannot be read", hint="See: slipway cluster status"
        )
    pools = {guest: pool.name for pool in list_pools(Request(), cluster) for guest in pool.guests}
    guests = (_summarize(x, pools.get(f"{x.guest.kind}/{x.guest.name}", "")) for x in entries)
    wanted = request.model_dump(exclude={"tags"}, exclude_none=True).items()
    return tuple(
        guest
        for guest in guests
        if set(request.tags) <= set(guest.tags)
        and all(getattr(guest, name) == value for name, value in wanted)
    )


def _summarize(entry: GuestEntry, pool: str) -> GuestSummary:
    guest, settings = entry.guest, entry.settings
    return GuestSummary(
        number=guest.number,
        kind=guest.kind,
        name=guest.name,
        node=guest.node,
        state=entry.state,
        cores=settings.cores,
        memory_bytes=settings.memory_bytes,
        disk_bytes=entry.disk_bytes,
        pool=pool,
        tags=settings.tags,
        template=settings.template,
    )
