"""Which rules are violated, and whether the cluster can lose a node. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from agent.core.model import LenientModel
from agent.ha.placement.constraints import parse_candidates
from agent.ha.placement.planner import Layout, plan_evacuation, select_node
from agent.ha.placement.state import Placement


class Shortage(LenientModel):
    """The HA-managed guests for which, after the loss of a node, no other is allowed or has RAM."""

    node: str
    without_node: tuple[str, ...]
    without_memory: tuple[str, ...]


class Violation(LenientModel):
    """A rule that does not hold."""

    rule: str
    strict: bool
    what: str


class PlacementStatus(LenientModel):
    """`shortages` is None if no guest could fail over, or a node's RAM is not known."""

    violations: tuple[Violation, ...] = ()
    shortages: tuple[Shortage, ...] | None = None


def find_violations(layout: Layout) -> Iterator[Violation]:
    """Yield each violated rule."""
    for name, keys in layout.members.items():
        placed = (key for key in keys if layout.places[key])
        found = (x for key in placed for x in layout.find_conflicts([key], layout.places[key]))
        if conflict := next((x for x in found if x.name == name), None):
            what = conflict.text + " too" * (conflict.rule.keep == "apart")
            yield Violation(rule=name, strict=conflict.rule.strict, what=what)


def assess(state: Placement) -> PlacementStatus:
    """Check the rules, and play through the loss of each node."""
    layout = state.layout
    is_known = all(host.memory > 1 for host in layout.hosts.values())
    is_needed = len(state.members) > 1 and any(layout.places[key] for key in state.resources)
    shortages = tuple(_find_shortages(state)) if is_known and is_needed else None
    return PlacementStatus(violations=tuple(find_violations(layout)), shortages=shortages)


def _find_shortages(state: Placement) -> Iterator[Shortage]:
    candidates, guests = parse_candidates(state.constraints), []
    for key, resource in state.resources.items():
        others = set(state.members).difference(candidates.get(resource, state.members))
        guest = state.layout.guests[key]
        barred = {**guest.barred, **dict.fromkeys(others, "it is not a candidate")}
        guests.append(replace(guest, barred=barred))
    layout = state.layout.revise(guests=guests)
    for node in sorted(layout.hosts):
        plan = plan_evacuation(layout, node, layout.residents[node] & state.resources.keys())
        rankings = [(layout.guests[key].name, plan[key]) for key in sorted(plan)]
        lost = tuple(name for name, x in rankings if not select_node(x))
        cramped = tuple(name for name, x in rankings if select_node(x) and not x[0].fits)
        if lost or cramped:
            yield Shortage(node=node, without_node=lost, without_memory=cramped)
