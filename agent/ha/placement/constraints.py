"""Translates the rules and each guest's candidate nodes into Pacemaker's constraints. Pure.

None of them moves or stops a guest that runs. agent/ha/README.md explains the choices.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from hashlib import sha256
from itertools import combinations
from xml.etree.ElementTree import Element

from agent.ha.placement.planner import plan_evacuation, select_node
from agent.ha.placement.state import MOVE_PREFIX, Placement

# No guest's key has an underscore before a lowercase letter.
PREFIX = "placed_"
CANDIDATES = 4
# A probe is Pacemaker's record of one guest on one node. Above the first number of them, guests get
# candidates. The second is the limit.
MANY_PROBES, MAX_PROBES = 4000, 8000
# It outweighs all stickiness. With INFINITY, stopping one guest would stop the others.
TOGETHER_SCORE = "100000"


def is_own(constraint: Element) -> bool:
    """Return whether this module has made a constraint."""
    return constraint.get("id", "").startswith(PREFIX)


def parse_candidates(constraints: Element) -> dict[str, list[str]]:
    """Return the candidates of each resource. The last may be the target of a move to come."""
    return _parse_nodes(constraints, "resource-discovery")


def _parse_nodes(constraints: Element, test: str) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for each in filter(is_own, constraints.iterfind(f"rsc_location[@{test}]")):
        found.setdefault(each.attrib["rsc"], []).append(each.attrib["node"])
    return found


def count_probes(state: Placement, constraints: Element) -> int:
    """Return how many probes Pacemaker makes with these constraints."""
    candidates = parse_candidates(constraints)
    return sum(len(candidates.get(x, state.members)) for x in state.resources.values())


def plan_constraints(
    state: Placement, *, narrow: bool, is_idle: bool = False, targets: Mapping[str, str] = {}
) -> Element:
    """Return a section with the constraints of this module, as they should be.

    Args:
        narrow: Whether guests get candidates.
        is_idle: Pacemaker was idle when `state` was read. Otherwise a guest may be on its way, or
            not yet probed, and keeps its candidates and preferences.
        targets: The node to which each of some guests is about to move; empty for a new guest.
    """
    if not is_idle:
        owners = state.owners.items()
        state = state.with_places({x: y for x, y in owners if not state.layout.places[x]})
    section, future = Element("constraints"), state.after_moves(targets)
    ruled = sorted(state.layout.rules_of.keys() & state.resources.keys())
    spares, bans = _choose_spares(future, ruled), {}
    preferred = _parse_nodes(state.constraints, "score='1'")
    for key in ruled:
        resource, own = state.resources[key], future.layout.places[key]
        bans[key] = _list_bans(state, key) | _list_bans(future, key)
        bans[key] -= {own, state.layout.places[key]}
        section.extend([_locate(resource, "not", node, "-INFINITY") for node in sorted(bans[key])])
        nodes = filter(None, (own, spares[key])) if is_idle else preferred.get(resource, [])
        if key not in state.failing_back:
            section.extend([_locate(resource, "next", node, "1") for node in nodes])
    section.extend(list(_build_colocations(state, is_idle)))
    before, foreign = parse_candidates(state.constraints), _list_with_other_constraints(state)
    for key, resource in state.resources.items() if narrow else ():
        unit = [x for x in state.layout.list_unit(key) if x in state.resources]
        may_narrow = is_idle or resource in before or targets.get(key) == ""
        if may_narrow and foreign.isdisjoint(map(state.resources.get, unit)):
            places = (future.layout.places, state.layout.places, state.owners, spares)
            needed = [each.get(x, "") for each in places for x in unit]
            for had in (before.get(state.resources[x], []) for x in unit):
                needed += had[-1:] if is_idle else had
            for node in reversed(_choose_candidates(state, unit, needed, bans.get(key, set()))):
                section.append(_locate(resource, "on", node, "0"))
                section[-1].set("resource-discovery", "exclusive")
    return section


def _locate(resource: str, purpose: str, node: str, score: str) -> Element:
    name = f"{PREFIX}{resource}_{purpose}_{node}"
    return Element("rsc_location", id=name, rsc=resource, node=node, score=score)


def _list_bans(state: Placement, key: str) -> set[str]:
    """Return the nodes that strict rules forbid a guest when it starts, or has to leave its own."""
    layout, own = state.layout, state.layout.places[key]
    unit = [x for x in layout.list_unit(key) if layout.places[x] in ("", own)]
    barred = {node for x in unit if x != key for node in layout.guests[x].barred}
    return barred | {node for node in state.members if layout.find_broken_rule(unit, node)}


def _choose_spares(state: Placement, keys: list[str]) -> dict[str, str]:
    by_node = defaultdict(list)
    for key in keys:
        by_node[state.layout.places[key]].append(key)
    plans = (plan_evacuation(state.layout, node, own) for node, own in by_node.items())
    return {key: select_node(ranking) for plan in plans for key, ranking in plan.items()}


def _build_colocations(state: Placement, is_idle: bool) -> Iterator[Element]:
    """A pair has one only while it obeys the rule. A stopped guest must not drag a running one."""
    layout, present = state.layout, {each.get("id") for each in state.constraints}
    pairs = {
        (rule.keep, *pair)
        for name, rule in layout.rules.items()
        if rule.strict and (keys := layout.members[name])
        for pair in combinations(keys if rule.keep == "apart" else layout.list_unit(keys[0]), 2)
        if state.resources.keys() >= set(pair)
    }
    for keep, first, second in sorted(pairs):
        primary, dependent = state.resources[first], state.resources[second]
        name, is_apart = f"{PREFIX}{dependent}_{keep}_{primary}", keep == "apart"
        nodes = {layout.places[first], layout.places[second]}
        obeys = ("" in nodes or len(nodes) == 2) if is_apart else len(nodes) == 1
        if obeys or (name in present and not is_idle):
            score, influence = ("-INFINITY", "false") if is_apart else (TOGETHER_SCORE, "true")
            values = {"id": name, "rsc": dependent, "with-rsc": primary}
            yield Element("rsc_colocation", values, score=score, influence=influence)


def _list_with_other_constraints(state: Placement) -> set[str | None]:
    """Constraints of mirrors, or the administrator's own, could rule out all candidates."""
    found = set()
    for each in state.constraints:
        resource = each.get("rsc")
        known = (f"{resource}-group", f"{resource}-only", f"{MOVE_PREFIX}{resource}")
        if each.tag != "rsc_order" and not is_own(each) and each.get("id") not in known:
            found |= {resource, each.get("with-rsc")}
            found |= {x.get("id") for x in each.iter("resource_ref")}
    return found


def _choose_candidates(
    state: Placement, unit: list[str], needed: list[str], bans: set[str]
) -> list[str]:
    """A hash spreads each node's guests over all others, and changes little when one is lost."""
    guests = [state.layout.guests[key] for key in unit]
    allowed = set(state.members).difference(bans, *(each.barred for each in guests))
    usable = allowed & {name for name, host in state.layout.hosts.items() if not host.closed}
    chosen = [node for node in dict.fromkeys(needed) if node in state.members]

    def order(node: str) -> tuple[bool, int, bytes]:
        priority = sum(each.priorities.get(node, 0) for each in guests)
        return node not in usable, -priority, sha256(f"{unit[0]} {node}".encode()).digest()

    missing = max(CANDIDATES - len(usable.intersection(chosen)), 0)
    return chosen + sorted(allowed.difference(chosen), key=order)[:missing]
