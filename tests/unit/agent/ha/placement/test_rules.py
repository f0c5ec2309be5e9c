"""Contradictory rules, and how the planner treats the others."""

import pytest

from agent.ha.placement.balance import plan_balance
from agent.ha.placement.planner import Host, Layout, Tenant
from agent.ha.placement.rules import Rule, find_contradictions

HOSTS = [Host(name, 100, 10) for name in "123"]


def parse(text):
    rules = enumerate(map(str.split, text.split(",")))
    return {f"r{n}": Rule(keep=x.strip("?"), guests=y, strict="?" not in x) for n, (x, *y) in rules}


@pytest.mark.parametrize(
    "rules, reason",
    [
        ("apart a b c, together c d", ""),
        ("apart? a b c d", ""),
        ("apart a b c unborn", ""),
        ("apart a b c d", "a, b, c, d may run cannot satisfy their strict rules (r0)"),
        ("apart a b c, apart b c d, apart a d", "cannot satisfy"),
        ("together a b, together b c, apart? a c", "apart by the rule r2, but together by r0, r1"),
        ("together left right", "cannot satisfy"),
        ("together a left, apart a b c, apart b c right", "cannot satisfy"),
        ("together a b c d e, together e f g h i", "link 9 guests, but the limit is 8"),
    ],
)
def test_contradictions(rules, reason):
    allowed = dict.fromkeys("abcd", "123") | {"left": "1", "right": "2"}
    found = "".join(text for _, text in find_contradictions(parse(rules), allowed))
    assert reason in found and bool(found) == bool(reason)


@pytest.mark.parametrize("keep, node", [("apart", "1"), ("apart?", "1"), ("together", "2")])
def test_balancing_restores_a_rule_with_the_guest_that_can_move(keep, node):
    guests = [Tenant("container-a", "1", 1, fixed="restart"), Tenant("vm-b", node, 2)]
    (move,) = plan_balance(Layout(HOSTS, guests, parse(f"{keep} a b")))
    assert (move.key, move.target == "1") == ("vm-b", keep == "together")
    assert move.reason.startswith("the rule r0 keeps b ")


def test_balancing_respects_preferences_and_groups_and_skips_trifles():
    guests = [Tenant(f"vm-{name}", "1", 20) for name in "ab"]
    guests += [Tenant("vm-c", "1", 20, priorities={"1": 2, "2": 1}), Tenant("vm-d", "1", 1)]
    assert plan_balance(Layout(HOSTS, guests, parse("together? a b"))) == []


def test_busy_cpus_and_full_ram_count():
    guests = [Tenant("vm-a", "1", 1, 8), Tenant("vm-b", "2", 50), Tenant("vm-c", "3", 85)]
    layout = Layout(HOSTS, [*guests, Tenant("vm-new", memory=10)], parse("together? c new"))
    assert [(x.node, x.fits) for x in layout.rank(["vm-new"])] == [
        ("2", True),
        ("1", True),
        ("3", False),
    ]
