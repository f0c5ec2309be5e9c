"""Plans what happens to every guest of a node that is drained, before any guest moves. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.obstacle import ProblemWithRemedy
from agent.definitions.keys import JSON_GUEST_KINDS, parse_guest_key
from agent.lifecycle.maintenance.model import DrainPlan, DrainPlanRow


@dataclass(frozen=True)
class GuestToDrain:
    """A guest that runs on the node being drained.

    Attributes:
        managed: Whether it is HA-managed.
        stops: Whether a maintenance rule says to shut it down.
        barred: The members that it cannot move to, each with the reason.
        copied: The members that have its replica, or for a container its shared disks.
    """

    key: str
    managed: bool = False
    stops: bool = False
    barred: Mapping[str, ProblemWithRemedy] = field(default_factory=dict)
    copied: Collection[str] = ()


def plan_drain(node: str, residents: Sequence[GuestToDrain], takers: Sequence[str]) -> DrainPlan:
    """Plan the drain, spreading the guests over those `takers` that can accept them."""
    given: Counter[str] = Counter()
    rows = []
    for each in sorted(residents, key=lambda one: one.key):
        row = _row(each, sorted(takers, key=lambda taker: (given[taker], taker)))
        given[row.node] += 1
        rows.append(row)
    return DrainPlan(node=node, takers=tuple(sorted(takers)), rows=tuple(rows))


def _row(each: GuestToDrain, takers: Sequence[str]) -> DrainPlanRow:
    kind, name = parse_guest_key(each.key)
    shown = JSON_GUEST_KINDS[kind]
    if each.managed and not each.barred:
        return DrainPlanRow(kind=shown, name=name, fate="moves under HA")
    reached = [taker for taker in takers if kind == "vm" or each.managed or taker in each.copied]
    if each.stops or (kind == "container" and not reached):
        return DrainPlanRow(kind=shown, name=name, fate="is shut down")
    free = [taker for taker in reached if taker not in each.barred]
    if free:
        return DrainPlanRow(kind=shown, name=name, fate="moves", node=free[0])
    why = "; ".join(f"{taker}: {each.barred[taker].what}" for taker in sorted(takers))
    todo = f"slipway maintenance rule {name} stop, or: " + " ".join(
        sorted({each.barred[taker].todo for taker in takers if each.barred[taker].todo})
    )
    return DrainPlanRow(
        kind=shown, name=name, fate="cannot move", why=why, todo=todo.removesuffix(", or: ")
    )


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
