"""Decides whether the automatic mode migrates a guest now. Pure. Times are seconds."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from agent.core.model import LenientModel
from agent.ha.placement.balance import Move, find_repair, list_reliefs
from agent.ha.placement.planner import Layout

# A node is out of balance if a guest could move to one whose load is lower by this much.
MIN_DIFFERENCE = 0.2
MIN_RELIEF = 0.002
LASTING = 900
# After this time, a guest's new node has measured its use of the CPUs.
BETWEEN_MOVES = 300
# A guest rests for a day, and for over a week it does not return to a node that it has left.
RESTING, NO_RETURN = 86400, 8 * 86400


class Departure(LenientModel):
    """An automatic migration from a node, whether or not it has succeeded."""

    key: str
    node: str
    time: int


class Departures(LenientModel):
    """The record `balanced`: the recent automatic migrations, oldest first."""

    moves: tuple[Departure, ...] = ()

    def select_recent(self, now: float, seconds: int) -> list[Departure]:
        """Return the migrations of the last seconds. The clock may have been set back."""
        return [each for each in self.moves if abs(now - each.time) < seconds]

    def add(self, move: Move, now: float) -> Departures:
        """Return the record with a new migration, and without those that no longer matter."""
        new = Departure(key=move.key, node=move.source, time=int(now))
        return Departures(moves=(*self.select_recent(now, NO_RETURN), new))


def decide(
    layout: Layout, since: Mapping[str, float], past: Departures, now: float
) -> tuple[Move | None, dict[str, float]]:
    """Return the migration that is due, and `since` for the next call.

    `since` has the time from which each node has been out of balance without a break.
    """
    guests = dict(layout.guests)
    for each in past.select_recent(now, NO_RETURN):
        if guest := guests.get(each.key):
            fixed = "it has moved recently" if now - each.time < RESTING else guest.fixed
            barred = {**guest.barred, each.node: "it has left that node recently"}
            guests[each.key] = replace(guest, fixed=fixed, barred=barred)
    layout = layout.revise(guests=guests.values())
    nodes = sorted(layout.hosts, key=layout.compute_load, reverse=True)
    moves = [move for node in nodes if (move := _find_move(layout, node))]
    begun = {each.source: since.get(each.source, now) for each in moves}
    due = (each for each in moves if now - begun[each.source] >= LASTING)
    return None if past.select_recent(now, BETWEEN_MOVES) else next(due, None), begun


def _find_move(layout: Layout, node: str) -> Move | None:
    for key in sorted(layout.residents[node] & layout.rules_of.keys()):
        if move := find_repair(layout, key):
            return move
    load = layout.compute_load(node)
    targets = {x for x in layout.hosts if load - layout.compute_load(x) >= MIN_DIFFERENCE}
    for peak, move in list_reliefs(layout, node) if targets else ():
        # The target must not merely take the node's place.
        is_clear = load - layout.rate([move.key], move.target).load >= MIN_DIFFERENCE / 4
        if move.target in targets and load - peak >= MIN_RELIEF and is_clear:
            return move
    return None
