"""Plans what happens to every guest of a node that is drained, before any guest moves. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.obstacle import ProblemWithRemedy
from agent.ha.placement.planner import (
    Host,
    Layout,
    Rating,
    Tenant,
    describe_obstacles,
    plan_evacuation,
    select_node,
)
from agent.ha.transfers.room import Need, Room
from agent.lifecycle.maintenance.model import DrainPlan, DrainPlanRow
from agent.ownership.keys import JSON_GUEST_KINDS, parse_guest_key
from agent.storage.space import StorageFullError


@dataclass(frozen=True)
class GuestToDrain:
    """A guest that runs on the node being drained.

    Attributes:
        managed: Whether it is HA-managed.
        stops: Whether a maintenance rule says to shut it down.
        barred: The members that it cannot move to, each with the reason.
        copied: The members that have its replica, or for a container its shared disks.
        needs: The room for the disks that its move copies. With any, Pacemaker must not choose.
    """

    key: str
    managed: bool = False
    stops: bool = False
    barred: Mapping[str, ProblemWithRemedy] = field(default_factory=dict)
    copied: Collection[str] = ()
    needs: Sequence[Need] = ()


def plan_drain(
    node: str,
    residents: Sequence[GuestToDrain],
    takers: Sequence[str],
    layout: Layout | None = None,
    rooms: Mapping[str, Room] | None = None,
) -> DrainPlan:
    """Plan the drain. `layout` has the cluster's rules and load; without it, guests are counted.

    `rooms` has the space of the members on which not all disks fit.
    """
    known, moving = layout or Layout((), (), {}), []
    for each in residents:
        guest = known.guests.get(each.key) or Tenant(each.key)
        barred = dict.fromkeys(set(takers) - _list_reached(each, takers), "it has no replica")
        barred |= {taker: x.what for taker, x in each.barred.items()}
        # Outside HA, a failed migration does no harm, so a doubtful node is better than none.
        if each.managed or set(takers).difference(barred, guest.barred):
            barred = {**guest.barred, **barred}
        is_ruled = each.key in known.rules_of
        if not each.stops and (is_ruled or not _is_left_to_pacemaker(each)):
            copied_bytes = sum(need.data for need in each.needs)
            moving.append(replace(guest, node=node, barred=barred, copied_bytes=copied_bytes))
    if any(x not in known.hosts or known.hosts[x].closed for x in takers):
        # If a member has not reported its load, all count as empty.
        guests = (replace(x, memory=0, busy_cores=0) for x in known.guests.values())
        known = known.revise(map(Host, takers), guests)
    others = (host for name, host in known.hosts.items() if name not in takers)
    hosts = [replace(each, closed="it accepts no guests") for each in others]
    shortage = partial(_find_shortage, rooms or {}, {each.key: each.needs for each in residents})
    keys = [each.key for each in moving]
    rankings = plan_evacuation(known.revise(hosts, moving), node, keys, shortage)
    rows = (_row(x, rankings.get(x.key), takers) for x in sorted(residents, key=lambda x: x.key))
    return DrainPlan(node=node, takers=tuple(sorted(takers)), rows=tuple(rows))


def _find_shortage(
    rooms: Mapping[str, Room], needs: Mapping[str, Sequence[Need]], node: str, keys: Collection[str]
) -> str:
    try:
        if node in rooms:
            rooms[node].check(need for key in keys for need in needs[key])
    except StorageFullError as error:
        # The names of the other guests are not shown, because the reader may have no role on them.
        count = sum(bool(needs[key]) for key in keys)
        company = f" for the {count} guests that would move there" if count > 1 else ""
        return f"{error.where}{company}: {error.message}"
    return ""


def _is_left_to_pacemaker(guest: GuestToDrain) -> bool:
    return guest.managed and not guest.barred and not guest.needs


def _list_reached(guest: GuestToDrain, takers: Sequence[str]) -> set[str]:
    is_free = guest.managed or parse_guest_key(guest.key)[0] == "vm"
    return {taker for taker in takers if is_free or taker in guest.copied}


def _row(each: GuestToDrain, ranking: list[Rating] | None, takers: Sequence[str]) -> DrainPlanRow:
    kind, name = parse_guest_key(each.key)
    shown, target = JSON_GUEST_KINDS[kind], select_node(ranking or [])
    if _is_left_to_pacemaker(each) and (target or ranking is None):
        return DrainPlanRow(kind=shown, name=name, fate="moves under HA")
    if ranking is None or (kind == "container" and not _list_reached(each, takers)):
        return DrainPlanRow(kind=shown, name=name, fate="is shut down")
    if target:
        return DrainPlanRow(kind=shown, name=name, fate="moves", node=target)
    remedies = sorted({x.todo for taker, x in each.barred.items() if x.todo and taker in takers})
    remedy = " ".join(remedies) or f"slipway cluster placement {name}"
    todo = f"slipway maintenance rule {name} stop, or: {remedy}"
    why = describe_obstacles(ranking)
    return DrainPlanRow(kind=shown, name=name, fate="cannot move", why=why, todo=todo)


def check_drain_plan(made: DrainPlan) -> None:
    """Raise SlipwayError if the plan cannot drain the node."""
    if not made.takers:
        raise SlipwayError(
            f"no other member can accept guests now, so {made.node} cannot be drained",
            hint="see: slipway cluster status, slipway maintenance status",
            code=ErrorCode.CONFLICT,
        )
    stuck = [row for row in made.rows if row.fate == "cannot move"]
    if stuck:
        lines = [f"{row.kind} {row.name} cannot move: {row.why}" for row in stuck]
        raise SlipwayError(
            "\n".join(lines), hint="\n  ".join(row.todo for row in stuck), code=ErrorCode.CONFLICT
        )
