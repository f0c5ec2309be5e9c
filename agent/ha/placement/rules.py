"""The table [placement]: rules that keep guests apart or together. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import combinations
from typing import Annotated, Literal

from pydantic import AfterValidator, Field

from agent.core.model import Model

Affinity = Literal["apart", "together"]
MAX_RULES, MAX_GUESTS_IN_RULE = 500, 32
# The work of Pacemaker's scheduler doubles with each further guest that colocations link.
MAX_LINKED_GUESTS = 8


def _check_rule_name(name: str) -> str:
    if not re.fullmatch(r"[A-Za-z][A-Za-z0-9_-]{0,63}", name):
        raise ValueError("a rule's name has up to 64 letters, digits, - and _, a letter first")
    return name


def _check_names(names: tuple[str, ...]) -> tuple[str, ...]:
    if not all(0 < len(x) < 256 and x.isprintable() and "/" not in x for x in names):
        raise ValueError('a guest\'s name has 1 to 255 printable characters, and no "/"')
    if len(set(names)) < len(names):
        raise ValueError("name each guest only once")
    return names


RuleName = Annotated[str, AfterValidator(_check_rule_name)]
GuestNames = Annotated[
    tuple[str, ...], Field(max_length=MAX_GUESTS_IN_RULE), AfterValidator(_check_names)
]


class Rule(Model):
    """Keeps guests on different nodes, or on one node."""

    keep: Affinity = Field(description="Whether the guests run on different nodes or on one.")
    guests: GuestNames = Field(description="The guests' names. They need not exist yet.")
    strict: bool = Field(True, description="With false, the rule is only a preference.")
    enabled: bool = Field(True, description="With false, the rule has no effect.")
    description: str = Field("", max_length=1024, description="Notes about it.")


class PlacementConfig(Model):
    """The rules, and whether the cluster balances itself."""

    balance: bool = Field(False, description="Migrate VMs automatically to even out the load.")
    rules: dict[RuleName, Rule] = Field({}, max_length=MAX_RULES, description="The rules by name.")

    @property
    def active(self) -> dict[str, Rule]:
        """The enabled rules."""
        return {name: rule for name, rule in self.rules.items() if rule.enabled}


def link_guests(rules: Iterable[Rule]) -> dict[str, frozenset[str]]:
    """Return for each guest those that a chain of these rules connects it with, and itself."""
    linked: dict[str, frozenset[str]] = {}
    for rule in rules:
        joined = frozenset(rule.guests).union(*(linked.get(name, ()) for name in rule.guests))
        linked |= dict.fromkeys(joined, joined)
    return linked


def find_contradictions(
    rules: Mapping[str, Rule], allowed: Mapping[str, Collection[str]]
) -> Iterator[tuple[frozenset[str], str]]:
    """Yield the guests of each contradiction, and a sentence about it.

    `allowed` has the nodes on which each existing guest may run.
    """
    together = link_guests(x for x in rules.values() if x.keep == "together")
    for name, rule in rules.items():
        pairs = combinations(rule.guests, 2) if rule.keep == "apart" else ()
        for one, other in (x for x in pairs if x[1] in together.get(x[0], ())):
            joining = (n for n, x in _select(rules, together[one]).items() if x.keep == "together")
            yield together[one], (
                f"{one} and {other} are kept apart by the rule {name}, "
                f"but together by {', '.join(joining)}"
            )
            break
    strict = {name: rule for name, rule in rules.items() if rule.strict}
    for guests in dict.fromkeys(link_guests(strict.values()).values()):
        own, existing = _select(strict, guests), sorted(guests & allowed.keys())
        if len(guests) > MAX_LINKED_GUESTS:
            yield guests, (
                f"strict rules ({', '.join(own)}) link {len(guests)} guests, but the limit is "
                f"{MAX_LINKED_GUESTS}; use a preference instead"
            )
        elif not _can_place(existing, own.values(), allowed):
            yield guests, (
                f"the nodes on which {', '.join(existing)} may run cannot satisfy their strict "
                f"rules ({', '.join(own)}); use a preference instead"
            )


def _select(rules: Mapping[str, Rule], guests: frozenset[str]) -> dict[str, Rule]:
    return {name: rule for name, rule in rules.items() if guests.intersection(rule.guests)}


def _can_place(
    guests: Sequence[str], rules: Collection[Rule], allowed: Mapping[str, Collection[str]]
) -> bool:
    together = link_guests(x for x in rules if x.keep == "together")
    units = {together.get(name, frozenset([name])).intersection(guests) for name in guests}
    nodes = {unit: set.intersection(*(set(allowed[x]) for x in unit)) for unit in units}
    apart = [set(x.guests) for x in rules if x.keep == "apart"]

    def search(left: list[frozenset[str]], places: dict[frozenset[str], str]) -> bool:
        if not left:
            return True
        unit, *rest = left
        taken = {node for other, node in places.items() for x in apart if x & unit and x & other}
        return any(search(rest, places | {unit: node}) for node in nodes[unit] - taken)

    # With as many nodes as there are units, one is always left.
    return search([unit for unit in units if len(nodes[unit]) < len(units)], {})
