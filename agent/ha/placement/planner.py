"""The planner that chooses nodes for creation, drains, failover and balancing. Pure.

A node's load is the larger of two shares: of its RAM that its guests have, and of its CPUs that
they have used recently.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from agent.ha.placement.rules import Rule, link_guests
from agent.ownership.keys import parse_guest_key

# The rest of a node's RAM is left to the node itself.
USABLE_RAM = 0.9


@dataclass(frozen=True)
class Host:
    """An online node.

    Attributes:
        memory: Its RAM in bytes.
        used_memory, busy_cores: What its guests use, except for those that the planner is given.
        closed: Why it accepts no guests; empty if it does.
    """

    name: str
    memory: int = 1
    cores: float = 1
    used_memory: int = 0
    busy_cores: float = 0
    closed: str = ""


@dataclass(frozen=True)
class Tenant:
    """A guest and its needs.

    Attributes:
        node: Empty if it is on no online node.
        barred: The nodes on which it cannot run, each with the reason.
        priorities: Those of its HA group, by node.
        fixed: Why balancing does not move it; empty if it may.
        copied_bytes: The data that a move copies, if a drain has measured it.
    """

    key: str
    node: str = ""
    memory: int = 0
    busy_cores: float = 0
    barred: Mapping[str, str] = field(default_factory=dict)
    priorities: Mapping[str, int] = field(default_factory=dict)
    fixed: str = ""
    copied_bytes: int = 0

    @property
    def name(self) -> str:
        """The name by which rules know it."""
        return parse_guest_key(self.key)[1]


class Conflict(NamedTuple):
    """A rule that a guest breaks on some node, and a sentence that says how."""

    name: str
    rule: Rule
    text: str


class Rating(NamedTuple):
    """What it would mean to have some guests on a node.

    Attributes:
        obstacle: Why they cannot be there; empty if they can.
        drawbacks: The preferences that they would break.
        load: The node's load with them.
    """

    node: str
    obstacle: str
    priority: int
    fits: bool
    drawbacks: tuple[str, ...]
    load: float


class Layout:
    """The guests' places, which a planner changes as it tries moves."""

    def __init__(
        self, hosts: Iterable[Host], guests: Iterable[Tenant], rules: Mapping[str, Rule]
    ) -> None:
        self.hosts, self.guests = {x.name: x for x in hosts}, {x.key: x for x in guests}
        self.rules = rules
        self.places = dict.fromkeys(self.guests, "")
        self.residents: dict[str, set[str]] = {name: set() for name in self.hosts}
        self.memory = {name: host.used_memory for name, host in self.hosts.items()}
        self.busy_cores = {name: host.busy_cores for name, host in self.hosts.items()}
        self._keys: dict[str, list[str]] = defaultdict(list)
        for guest in self.guests.values():
            self._keys[guest.name].append(guest.key)
            self.move(guest.key, guest.node if guest.node in self.hosts else "")
        self.members = {name: self._find_keys(rule.guests) for name, rule in rules.items()}
        self.rules_of: dict[str, list[str]] = {}
        for name, keys in self.members.items():
            for key in keys:
                self.rules_of.setdefault(key, []).append(name)
        self._units = link_guests(x for x in rules.values() if x.strict and x.keep == "together")

    def _find_keys(self, names: Iterable[str]) -> list[str]:
        return sorted(key for name in names for key in self._keys.get(name, ()))

    def revise(self, hosts: Iterable[Host] = (), guests: Iterable[Tenant] = ()) -> Layout:
        """Return the layout as it was at first, with these nodes and guests added or replaced."""
        return Layout((*self.hosts.values(), *hosts), (*self.guests.values(), *guests), self.rules)

    def move(self, key: str, node: str) -> None:
        """Put a guest on a node, or with "" on none."""
        guest = self.guests[key]
        for name, sign in ((self.places[key], -1), (node, 1)):
            if name:
                self.residents[name] ^= {key}
                self.memory[name] += sign * guest.memory
                self.busy_cores[name] += sign * guest.busy_cores
        self.places[key] = node

    def compute_load(self, node: str, memory: int = 0, busy_cores: float = 0) -> float:
        """Return a node's load, with these amounts added."""
        host = self.hosts[node]
        return max(
            (self.memory[node] + memory) / host.memory,
            (self.busy_cores[node] + busy_cores) / host.cores,
        )

    def list_unit(self, key: str) -> list[str]:
        """Return a guest, and those that strict rules keep together with it."""
        return self._find_keys(self._units.get(self.guests[key].name, ())) or [key]

    def find_conflicts(self, keys: Collection[str], node: str) -> Iterator[Conflict]:
        """Yield the rules that these guests break on a node, with respect to all other guests."""
        for key in keys:
            for name in self.rules_of.get(key, ()):
                rule = self.rules[name]
                others = [x for x in self.members[name] if x not in keys and self.places[x]]
                wrong = [x for x in others if (self.places[x] == node) == (rule.keep == "apart")]
                relation = "apart from" if rule.keep == "apart" else "together with"
                for other in wrong:
                    text = f"the rule {name} keeps {self.guests[key].name} {relation} "
                    text += f"{self.guests[other].name}, which is on {self.places[other]}"
                    yield Conflict(name, rule, text)

    def find_broken_rule(self, keys: Collection[str], node: str) -> str:
        """Return why a strict rule forbids a node, or "". Split guests may join either part."""
        for each in self.find_conflicts(keys, node):
            is_joining = each.rule.keep == "together" and any(
                self.places[x] == node and x not in keys for x in self.members[each.name]
            )
            if each.rule.strict and not is_joining:
                return each.text
        return ""

    def rate(self, keys: Collection[str], node: str) -> Rating:
        """Rate a node for guests that go there together."""
        guests, host = [self.guests[key] for key in keys], self.hosts[node]
        new = [x for x in guests if self.places[x.key] != node]
        memory, busy_cores = sum(x.memory for x in new), sum(x.busy_cores for x in new)
        barred = next((x.barred[node] for x in new if node in x.barred), "")
        return Rating(
            node=node,
            obstacle=host.closed or barred or self.find_broken_rule(keys, node),
            priority=sum(x.priorities.get(node, 0) for x in guests),
            fits=self.memory[node] + memory <= USABLE_RAM * host.memory,
            drawbacks=tuple(x.text for x in self.find_conflicts(keys, node) if not x.rule.strict),
            load=self.compute_load(node, memory, busy_cores),
        )

    def rank(self, keys: Collection[str], but: str = "") -> list[Rating]:
        """Rate all nodes except one, the best first."""

        def order(x: Rating) -> tuple[bool, int, bool, int, float, int, str]:
            tests = bool(x.obstacle), -x.priority, not x.fits, len(x.drawbacks)
            return *tests, round(x.load, 9), len(self.residents[x.node]), x.node

        return sorted((self.rate(keys, node) for node in self.hosts if node != but), key=order)


def plan_evacuation(
    layout: Layout,
    node: str,
    keys: Collection[str],
    find_shortage: Callable[[str, Collection[str]], str] = lambda _node, _keys: "",
) -> dict[str, list[Rating]]:
    """Rank the other nodes for these guests of a node, if each goes to the first of its ranking.

    The node's other guests count as gone. The layout is the same afterwards. `find_shortage`
    returns why a node cannot take some guests in addition to its own, or "".
    """
    before = {key: layout.places[key] for key in (*keys, *layout.residents.get(node, ()))}
    for key in before:
        layout.move(key, "")

    def order(unit: tuple[str, ...]) -> tuple[int, int, int, tuple[str, ...]]:
        guests = [layout.guests[key] for key in unit]
        sizes = -sum(x.copied_bytes for x in guests), -sum(x.memory for x in guests)
        return -max(len(x.barred) for x in guests), *sizes, unit

    def add_shortage(rating: Rating, unit: tuple[str, ...]) -> Rating:
        arriving = (*(layout.residents[rating.node] & leaving), *unit)
        return rating._replace(obstacle=rating.obstacle or find_shortage(rating.node, arriving))

    leaving, rankings = set(keys), {}
    units = {tuple(x for x in layout.list_unit(key) if x in leaving) for key in keys}
    for unit in sorted(units, key=order):
        ratings = (add_shortage(each, unit) for each in layout.rank(unit, but=node))
        ranking = sorted(ratings, key=lambda each: bool(each.obstacle))
        for key in unit:
            rankings[key] = ranking
            layout.move(key, select_node(ranking))
    for key, place in before.items():
        layout.move(key, place)
    return rankings


def select_node(ranking: list[Rating]) -> str:
    """Return the best node of a ranking, or "" if each has an obstacle."""
    return ranking[0].node if ranking and not ranking[0].obstacle else ""


def describe_obstacles(ranking: list[Rating]) -> str:
    """Say why no node of a ranking is possible."""
    return "; ".join(sorted(f"{x.node}: {x.obstacle}" for x in ranking))
