"""A node gives its guests away and gets them back: three members, and guests that write."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from image.tryout.wait import wait_until
from tests.cluster.busy import MOVING, STAYING, UNITS, all_are_home, busy_members
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, wait_online
from tests.cluster.members import MOVED_SECONDS, Members, read_json, running
from tests.cluster.node import Node
from tests.lab import writers
from tests.lab.stack import install_again

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


@pytest.fixture(scope="module")
def members(lab: Laboratory) -> Iterator[Members]:
    with busy_members(lab) as made:
        for node in made:
            node.run(["systemctl", "enable", "--now", *UNITS])
        yield made


def is_held(node: Node) -> bool:
    return "pacemaker" in node.run(["apt-mark", "showhold"]).stdout.split()


def wait_until_over(node: Node) -> None:
    def over() -> bool | None:
        return not any(read_json(node, "maintenance", "status").values()) or None

    wait_until(over, MOVED_SECONDS, "all to be noted at home", where=node.name)


def test_what_happens_is_shown_first(members: Members) -> None:
    first, second, _ = members
    second.run(["slipway", "maintenance", "rule", "card", "stop"])
    shown = second.run(["slipway", "maintenance", "on", "node1", "--dry-run"]).stdout
    rows = {line.split()[1]: line for line in shown.splitlines()[1:]}
    assert "moves under HA" in rows["web"]
    assert "moves to node2 by live migration" in rows["db"]
    assert "is shut down" in rows["card"] and "is shut down" in rows["mail"]
    all_are_home(members, stops=0)
    assert read_json(second, "maintenance", "status")["nodes"] == {}


def test_a_node_is_emptied_and_stays_so_after_a_restart(members: Members) -> None:
    first, second, third = members
    argv = ["slipway", "maintenance", "on", "node1"]
    assert "node1 is drained" in second.run(argv, timeout=900).stdout
    assert running(first) == []
    assert sorted(running(second) + running(third)) == ["db", "web"]
    done = first.run(["virsh", "start", "card"], check=False)
    assert "node1 is in maintenance" in done.stderr
    assert not is_held(first)
    first.power_off()
    first.boot()
    wait_online(second, {"node1", "node2", "node3"}, MOVED_SECONDS)
    assert read_json(first, "maintenance", "status")["nodes"]["node1"]["state"] == "empty"
    assert running(first) == []


def test_it_gets_its_guests_back(members: Members) -> None:
    first, second, _ = members
    second.run(["slipway", "maintenance", "off", "node1"])
    all_are_home(members, stops=1)
    wait_until_over(second)
    assert is_held(first)


def test_a_plain_restart_does_the_same(members: Members) -> None:
    first, second, third = members
    first.shut_down()
    assert sorted(running(second) + running(third)) == ["db", "web"]
    first.boot()
    all_are_home(members, stops=2)
    wait_until_over(second)


def test_the_stack_is_installed_again_below_its_guests(members: Members) -> None:
    first, second, _ = members
    install_again(Shell(first))
    wait_online(second, {"node1", "node2", "node3"}, MOVED_SECONDS)
    assert writers.starts([Shell(node) for node in members], *MOVING, *STAYING) == [1, 1, 3, 3]
    wait_until(lambda: is_held(first) or None, MOVED_SECONDS, "apt to hold it", where=first.name)


def test_the_last_node_that_takes_guests_is_refused(members: Members) -> None:
    _, second, third = members
    third.run(["slipway", "maintenance", "on", "node3"], timeout=900)
    second.run(["slipway", "maintenance", "on", "node2"], timeout=900)
    done = second.run(["slipway", "maintenance", "on", "node1"], check=False)
    assert done.status == 1 and "no other member can accept guests now" in done.stderr
