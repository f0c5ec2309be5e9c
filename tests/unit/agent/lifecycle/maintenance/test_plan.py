"""What happens to each guest of a node that is emptied is decided before the first one moves."""

from __future__ import annotations

from functools import partial

import pytest

from agent.core.errors import SlipwayError
from agent.core.obstacle import ProblemWithRemedy
from agent.ha.placement.planner import Host, Layout, Tenant
from agent.ha.placement.rules import Rule
from agent.ha.transfers.room import Need, Room
from agent.lifecycle.maintenance.model import (
    MaintenanceRecord,
    format_drain_plan,
    parse_guests_to_stop_on_drain,
    parse_home_nodes,
    parse_maintenance_records,
)
from agent.lifecycle.maintenance.plan import GuestToDrain, check_drain_plan, plan_drain
from agent.storage.space import Space

FULL = ProblemWithRemedy(what="it has no storage nas", todo="on node2: slipway storage create")
SNAPSHOT = ProblemWithRemedy(what="it has the snapshot before", todo="remove them first")
GUESTS = (
    GuestToDrain("vm-ha", managed=True),
    GuestToDrain("container-mail"),
    GuestToDrain("container-dns", copied=["node3", "node9"]),
    GuestToDrain("vm-card", stops=True, barred={"node2": SNAPSHOT, "node3": SNAPSHOT}),
    GuestToDrain("vm-db", barred={"node2": FULL}),
    GuestToDrain("vm-web"),
)


def test_every_kind_of_guest_has_its_row() -> None:
    made = plan_drain("node1", GUESTS, ("node2", "node3"))
    check_drain_plan(made)
    assert {row.name: (row.fate, row.node) for row in made.rows} == {
        "ha": ("moves under HA", ""),
        "mail": ("is shut down", ""),
        "dns": ("moves", "node3"),
        "card": ("is shut down", ""),
        "db": ("moves", "node3"),
        "web": ("moves", "node2"),
    }
    assert (
        "machine   db                       moves to node3 by live migration"
        in format_drain_plan(made)
    )


def test_machines_are_spread() -> None:
    machines = [GuestToDrain(f"vm-{number}") for number in range(6)]
    rows = plan_drain("node1", machines, ("node2", "node3")).rows
    assert sorted(row.node for row in rows) == ["node2"] * 3 + ["node3"] * 3


def test_who_cannot_move_is_refused_with_the_reason_and_what_helps() -> None:
    stuck = GuestToDrain("vm-old", barred={"node2": SNAPSHOT, "node3": FULL})
    with pytest.raises(SlipwayError) as raised:
        check_drain_plan(plan_drain("node1", [*GUESTS, stuck], ("node2", "node3")))
    said = str(raised.value)
    assert "machine old cannot move: node2: it has the snapshot before; node3: it has no" in said
    assert "slipway maintenance rule old stop, or: on node2: slipway storage create remove" in said


def test_the_last_node_that_takes_guests_is_not_emptied() -> None:
    for residents in (GUESTS, ()):
        with pytest.raises(SlipwayError, match="no other member can accept guests now"):
            check_drain_plan(plan_drain("node1", residents, ()))


def test_what_the_members_know() -> None:
    emptying = MaintenanceRecord("emptying", 5, stay=True, why="db: no: never")
    texts = {
        "maintenance-node1": str(emptying),
        "maintenance-node2": str(MaintenanceRecord("empty", 7)),
        "maintenance-node3": "damaged",
        "moved-vm-web": "node1",
        "rule-vm-card": "stop",
        "rule-vm-db": "move",
    }
    assert parse_maintenance_records(texts) == {
        "node1": emptying,
        "node2": MaintenanceRecord("empty", 7),
    }
    assert parse_home_nodes(texts) == {"vm-web": "node1"}
    assert parse_guests_to_stop_on_drain(texts) == {"vm-card"}


@pytest.mark.parametrize("managed", [False, True])
def test_a_drain_obeys_strict_rules(managed):
    guests = [Tenant("vm-a", "node1", 1), Tenant("vm-b", "node2", 1), Tenant("vm-big", "node3", 5)]
    hosts = [Host(f"node{number}", 10) for number in (1, 2, 3)]
    layout = Layout(hosts, guests, {"far": Rule(keep="apart", guests=("a", "b"))})

    def drain(*takers, stops=False):
        return plan_drain("node1", [GuestToDrain("vm-a", managed, stops)], takers, layout).rows[0]

    assert drain("node2", "node3").node == ("" if managed else "node3")
    assert "node2: the rule far keeps a apart from b" in drain("node2").why
    assert drain("node2", stops=True).fate == ("moves under HA" if managed else "is shut down")


def plan_with_disks(sizes: dict[str, int], free: dict[str, int], managed: bool = False):
    """Sizes are in GiB. Each storage has a reserve of 2 GiB."""
    guests = [
        GuestToDrain(f"vm-{name}", managed, needs=[Need("local", partial(int, size << 30))])
        for name, size in sizes.items()
    ]
    rooms = {node: Room(node, {"local": Space(1 << 40, x << 30)}) for node, x in free.items()}
    return plan_drain("node1", guests, tuple(free), None, rooms)


@pytest.mark.parametrize("managed", [False, True])
def test_the_disks_of_all_guests_count_together(managed: bool) -> None:
    made = plan_with_disks({"a": 30, "b": 30, "c": 70}, {"node2": 72, "node3": 62}, managed)
    assert [row.node for row in made.rows] == ["node3", "node3", "node2"]
    made = plan_with_disks({"a": 30, "b": 30}, {"node2": 52}, managed)
    assert [row.fate for row in made.rows] == ["moves", "cannot move"]
    with pytest.raises(SlipwayError, match="2 guests .* 60.0 GiB are needed, but only 50.0 GiB"):
        check_drain_plan(made)
