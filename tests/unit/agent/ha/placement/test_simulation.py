"""Seeded clusters: the planner against an exhaustive search, and the automatic mode over days."""

import random
from collections import Counter
from dataclasses import replace
from itertools import product

import pytest

from agent.ha.placement import automatic
from agent.ha.placement.automatic import Departures, decide
from agent.ha.placement.balance import plan_balance
from agent.ha.placement.planner import Host, Layout, Tenant, plan_evacuation, select_node
from agent.ha.placement.rules import Rule


def generate(seed, nodes, count):
    """The guests take about a third of the cluster. The last node has only what rules demand."""
    chance, rules = random.Random(seed), {}
    sizes = [chance.choice((2, 2, 3)) * count / nodes for _ in range(nodes)]
    hosts = [Host(f"n{n}", int(x * 7000), x * 2) for n, x in enumerate(sizes)]
    names = [each.name for each in hosts]
    places = [chance.choice(names[:-1]) for _ in range(count)]
    for first in range(0, count - 2, 10):
        keep, size = chance.choice(("apart", "apart", "together")), 2 + (
            count > 10 and first % 4 > 0
        )
        spread = chance.sample(names, size)
        places[first : first + size] = spread if keep == "apart" else spread[:1] * size
        rules[f"r{first}"] = Rule(keep=keep, guests=[str(first + n) for n in range(size)])
    guests = [
        Tenant(
            f"vm-{n}",
            node,
            chance.choice((1000, 2000, 4000, 8000, 12000)),
            chance.uniform(0, 3),
            {x: "no storage" for x in names if x != node and chance.random() < 0.1},
        )
        for n, node in enumerate(places)
    ]
    return Layout(hosts, guests, rules)


def is_valid(layout, places):
    for rule in layout.rules.values():
        nodes = [node for name in rule.guests if (node := places[f"vm-{name}"])]
        if len(set(nodes)) != (len(nodes) if rule.keep == "apart" else bool(nodes)):
            return False
    return not any(places[key] in guest.barred for key, guest in layout.guests.items())


def find_worst(layout, places):
    shares = Counter()
    for key, node in places.items():
        shares[node, "RAM"] += layout.guests[key].memory / layout.hosts[node].memory
        shares[node, "CPU"] += layout.guests[key].busy_cores / layout.hosts[node].cores
    return max(shares.values())


def carry_out(layout):
    places = dict(layout.places)
    moves = plan_balance(layout)
    assert len({each.key for each in moves}) == len(moves)
    for each in moves:
        assert places[each.key] == each.source
        places[each.key] = each.target
        assert is_valid(layout, places)
    assert places == layout.places
    return moves


def compare_with_best(seed):
    layout = generate(seed, *((3, 7), (4, 5), (3, 6))[seed % 3])
    # Guests that must stay together cannot move one at a time.
    options = [
        [x.node] if len(layout.list_unit(k)) > 1 else layout.hosts for k, x in layout.guests.items()
    ]
    every = (dict(zip(layout.guests, nodes)) for nodes in product(*options))
    best = min(find_worst(layout, places) for places in every if is_valid(layout, places))
    carry_out(layout)
    return find_worst(layout, layout.places) / best


def test_the_worst_node_is_within_a_tenth_of_the_best_possible():
    assert not {seed: ratio for seed in range(150) if (ratio := compare_with_best(seed)) > 1.1}


@pytest.mark.parametrize("nodes, count", [(3, 30), (8, 200), (32, 1000)])
def test_repeated_balancing_ends_and_drains_obey_the_rules(nodes, count):
    layout = generate(nodes, nodes, count)
    before = find_worst(layout, layout.places)
    assert not all(carry_out(layout) for _ in range(8))
    assert find_worst(layout, layout.places) < 0.85 * before and all(layout.residents.values())
    for node in layout.hosts:
        plan = plan_evacuation(layout, node, set(layout.residents[node]))
        places = layout.places | {key: select_node(ranking) for key, ranking in plan.items()}
        assert is_valid(layout, places) and node not in places.values()


def test_the_work_grows_no_faster_than_guests_times_nodes(monkeypatch):
    calls, real = Counter(), Layout.compute_load

    def count(layout, *words):
        calls[len(layout.hosts) * len(layout.guests)] += 1
        return real(layout, *words)

    monkeypatch.setattr(Layout, "compute_load", count)
    for size in ((8, 250), (8, 1000), (32, 1000)):
        plan_balance(generate(1, *size))
    rates = [number / size for size, number in calls.items()]
    assert rates == sorted(rates, reverse=True)


def simulate(layout, ticks, seconds, choose_load):
    since, past, moves, guests = {}, Departures(), [], layout.guests
    for now in range(0, ticks * seconds, seconds):
        loaded = (replace(x, busy_cores=choose_load(x, now)) for x in guests.values())
        move, since = decide(layout.revise(guests=loaded), since, past, now)
        if move:
            guests = guests | {move.key: replace(guests[move.key], node=move.target)}
            assert is_valid(layout, {key: each.node for key, each in guests.items()})
            past, moves = past.add(move, now), [*moves, (now, move)]
    return moves


@pytest.mark.parametrize("nodes, count", [(3, 12), (3, 90), (5, 40), (16, 200), (32, 1000)])
def test_days_of_changing_load_move_no_guest_back(nodes, count):
    layout, chance = generate(count, nodes, count), random.Random(nodes)
    shifts = {key: int(each.node[1:]) % 3 for key, each in layout.guests.items()}

    def choose_load(guest, now):
        is_working = now // (8 * 3600) % 3 == shifts[guest.key]
        return guest.busy_cores * (2 if is_working else 0.3) * chance.uniform(0.7, 1.3)

    moves, last, left = simulate(layout, 72, 3600, choose_load), {}, set()
    assert moves
    for now, each in moves:
        assert (each.key, each.target) not in left
        assert now - last.get(each.key, -automatic.RESTING) >= automatic.RESTING
        last[each.key] = now
        left.add((each.key, each.source))


@pytest.mark.parametrize("seed", range(5))
def test_a_noisy_load_settles_for_good(seed):
    chance, layout = random.Random(seed), generate(seed, 3 + seed, 40)
    moves = simulate(layout, 120, 6 * 3600, lambda x, _: x.busy_cores * chance.uniform(0.9, 1.1))
    assert moves and len({each.key for _, each in moves}) == len(moves)


def test_only_a_lasting_imbalance_counts_and_moves_are_spaced():
    guests = [Tenant(f"vm-{n}", "a", 1) for n in range(8)]
    layout = Layout([Host("a", 100, 8), Host("b", 100, 8)], guests, {})
    assert not simulate(layout, 100, 60, lambda _, now: float(now % 900 > 0))
    assert [now for now, _ in simulate(layout, 100, 60, lambda *_: 1)] == [900, 1200, 1500, 1800]
