"""Plans the few migrations that restore the rules and even out the load. Pure.

The search is bounded, so its time grows with guests times nodes. No guest moves twice, and each
state on the way obeys the strict rules.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from agent.ha.placement.planner import Layout

MAX_MOVES = 50
# A node within this factor of the cluster's mean load is left alone.
TOLERANCE = 1.05
# Moves that relieve a node by less than this factor in total are not worth their cost.
NEGLIGIBLE = 1.02
# The limits of the search for exchanges: the moves in one, and the moves that are tried in total.
MAX_EXCHANGE, MAX_TRIALS = 8, 50_000


@dataclass(frozen=True)
class Move:
    """A migration, and the reason for it."""

    key: str
    source: str
    target: str
    reason: str


def count_conflicts(layout: Layout, key: str, node: str) -> tuple[int, int]:
    """Return how many strict rules and how many preferences a guest breaks on a node."""
    found = [each.rule.strict for each in layout.find_conflicts([key], node)]
    return found.count(True), found.count(False)


def may_move(layout: Layout, key: str, node: str) -> bool:
    """Return whether a guest can migrate to a node now, without being worse off."""
    guest, source = layout.guests[key], layout.places[key]
    if guest.fixed or source in ("", node):
        return False
    rating = layout.rate([key], node)
    share = (layout.memory[node] + guest.memory) / layout.hosts[node].memory
    before, after = count_conflicts(layout, key, source), count_conflicts(layout, key, node)
    return (
        not rating.obstacle
        and (rating.fits or share < layout.memory[source] / layout.hosts[source].memory)
        and (rating.priority >= guest.priorities.get(source, 0) or after[0] < before[0])
        and after <= before
    )


def find_repair(layout: Layout, key: str) -> Move | None:
    """Return the best move after which a guest breaks fewer rules."""
    source = layout.places[key]
    if source and (conflict := next(layout.find_conflicts([key], source), None)):
        before = count_conflicts(layout, key, source)
        for node in (each.node for each in layout.rank([key])):
            if count_conflicts(layout, key, node) < before and may_move(layout, key, node):
                return Move(key, source, node, conflict.text)
    return None


def list_reliefs(layout: Layout, source: str) -> Iterator[tuple[float, Move]]:
    """Yield the moves that relieve a node, the best first, with the two nodes' higher load."""
    load, options = layout.compute_load(source), []
    for guest in (layout.guests[key] for key in layout.residents[source]):
        left = layout.compute_load(source, -guest.memory, -guest.busy_cores)
        for node in () if guest.fixed else layout.hosts:
            there = layout.compute_load(node, guest.memory, guest.busy_cores)
            if max(left, there) < load - 1e-9:
                options.append((max(left, there), there, guest.key, node))
    for peak, _, key, node in sorted(options):
        if layout.places[key] == source and may_move(layout, key, node):
            yield peak, _describe_move(layout, key, node)


def _describe_move(layout: Layout, key: str, node: str) -> Move:
    source = layout.places[key]
    here, there = layout.compute_load(source), layout.compute_load(node)
    reason = f"the load is {here:.0%} on {source} and {there:.0%} on {node}"
    return Move(key, source, node, reason if here > there else f"it makes room on {source}")


def plan_balance(layout: Layout) -> list[Move]:
    """Return the migrations in their order. The layout then shows their result."""
    repairs: list[Move] = []
    for key in sorted(layout.rules_of, key=lambda key: (layout.guests[key].memory, key)):
        if len(repairs) < MAX_MOVES and (move := find_repair(layout, key)):
            layout.move(key, move.target)
            repairs.append(move)
    search = _Search(layout, {each.key for each in repairs})
    search.even_out(MAX_MOVES - len(repairs))
    search.drop_negligible()
    return repairs + (search.order_moves() or [])


class _Search:
    """Changes a layout, and remembers where each moved guest was. `settled` guests stay."""

    def __init__(self, layout: Layout, settled: set[str]) -> None:
        self.layout, self.settled, self.trials = layout, settled, MAX_TRIALS
        self.origins: dict[str, str] = {}
        hosts = [host for host in layout.hosts.values() if not host.closed]
        self.nodes = sorted(host.name for host in hosts)
        self.level = TOLERANCE * max(
            sum(layout.memory[x] for x in self.nodes) / (sum(x.memory for x in hosts) or 1),
            sum(layout.busy_cores[x] for x in self.nodes) / (sum(x.cores for x in hosts) or 1),
        )

    def even_out(self, limit: int) -> None:
        """Relieve the node with the highest load, again and again, with at most `limit` moves."""
        left, load = list(self.nodes), self.layout.compute_load
        for _ in range(2 * limit + len(left)):
            room = limit - len(self.origins)
            if not left or room <= 0 or load(node := max(left, key=load)) <= self.level:
                return
            depths = range(2, min(MAX_EXCHANGE, room) + 1)
            if not self._relieve(node, limit) and not any(
                self._exchange({node}, load(node) / TOLERANCE, self.settled, x) for x in depths
            ):
                left.remove(node)

    def _relieve(self, node: str, limit: int) -> bool:
        """Make the best move. Its ranking also serves for those that overload no other node."""
        layout, has_moved = self.layout, False
        for _, move in list_reliefs(layout, node):
            if not has_moved or layout.rate([move.key], move.target).load <= self.level:
                has_moved |= self._try(move.key, move.target)
            if len(self.origins) >= limit or layout.compute_load(node) <= self.level:
                break
        return has_moved

    def _exchange(self, nodes: set[str], limit: float, staying: set[str], depth: int) -> bool:
        """Bring these nodes below a limit. A node that gets a guest may pass others on."""
        layout = self.layout
        full = sorted(node for node in nodes if layout.compute_load(node) > limit)
        moved = (key for key in self.origins if key in layout.rules_of)
        full += [layout.places[x] for x in moved if self._is_worse_off(x) and not full][:1]
        if not full:
            return self.order_moves() is not None
        if len(full) > depth:
            return False
        source, staying = full[0], set(staying)
        for key in sorted(layout.residents[source] - staying):
            # The later branches need not try this guest again.
            staying.add(key)
            guest = layout.guests[key]
            for node in () if guest.fixed else self.nodes:
                self.trials -= 1
                if self.trials < 0:
                    return False
                if node != source and node not in guest.barred:
                    self._move(key, node)
                    if self._exchange(nodes | {node}, limit, staying, depth - 1):
                        return True
                    self._move(key, source)
        return False

    def _is_worse_off(self, key: str) -> bool:
        return bool(self.layout.find_broken_rule([key], self.layout.places[key]))

    def drop_negligible(self) -> None:
        """Take back the moves without which their nodes are nearly as well off."""
        layout = self.layout
        limits = {x: max(self.level, NEGLIGIBLE * layout.compute_load(x)) for x in layout.hosts}
        for key, origin in reversed(list(self.origins.items())):
            guest = layout.guests[key]
            if layout.compute_load(origin, guest.memory, guest.busy_cores) <= limits[origin]:
                self._try(key, origin)

    def _try(self, key: str, node: str) -> bool:
        before = self.layout.places[key]
        self._move(key, node)
        if is_refused := key in self.settled or self.order_moves() is None:
            self._move(key, before)
        return not is_refused

    def _move(self, key: str, node: str) -> None:
        if self.origins.setdefault(key, self.layout.places[key]) == node:
            del self.origins[key]
        self.layout.move(key, node)

    def order_moves(self) -> list[Move] | None:
        """Return the moves so far in an order in which each is possible, or None."""
        layout, moves = self.layout, []
        left = {key: layout.places[key] for key in self.origins}
        self.trials -= len(left)
        for key, origin in self.origins.items():
            layout.move(key, origin)
        while key := next((x for x, node in left.items() if may_move(layout, x, node)), ""):
            moves.append(_describe_move(layout, key, left[key]))
            layout.move(key, left.pop(key))
        for key, node in left.items():
            layout.move(key, node)
        return None if left else moves
