"""Two members with a quorum device and fencing: in either order, and while Pacemaker is down."""

from __future__ import annotations

from typing import Any

import pytest

from tests.cluster import nas
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, wait_online
from tests.cluster.members import (
    ENABLE_SECONDS,
    read_json,
    start_hosts,
    wait_for_ha,
    wait_for_owner,
)
from tests.cluster.node import Node
from tests.cluster.qdevice import add, certificates, server, wait_for_vote
from tests.lab import writers

__all__ = ["server"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


def fencing(node: Node) -> dict[str, Any]:
    """What a member says of HA and its times."""
    state = read_json(node, "cluster", "status")
    keys = ("watchdog_seconds", "fencing_seconds")
    return {"ha": state["ha"], **{key: state["fencing"][key] for key in keys}}


SLOW = {"ha": True, "watchdog_seconds": 35, "fencing_seconds": 70}
FAST = {"ha": True, "watchdog_seconds": 10, "fencing_seconds": 30}


def test_the_device_comes_first(lab: Laboratory, first: Node, server: Node) -> None:
    add(first, server, certificates(server))
    first.run(["slipway", "ha", "enable"], timeout=ENABLE_SECONDS)
    assert [fencing(lab.nodes[number]) for number in (1, 2)] == [SLOW, SLOW]


def test_it_goes_while_pacemaker_is_down(lab: Laboratory, first: Node, server: Node) -> None:
    for number in (1, 2):
        lab.nodes[number].run(["systemctl", "stop", "pacemaker.service"])
    first.run(["slipway", "cluster", "qdevice", "remove"], timeout=ENABLE_SECONDS)
    wait_online(first, {"node1", "node2"})
    assert [fencing(lab.nodes[number]) for number in (1, 2)] == [FAST, FAST]


def test_fencing_was_there_first(lab: Laboratory, first: Node, server: Node) -> None:
    add(first, server, certificates(server))
    wait_online(first, {"node1", "node2"})
    assert [fencing(lab.nodes[number]) for number in (1, 2)] == [SLOW, SLOW]


def test_either_node_is_lost_and_the_other_goes_on(lab: Laboratory, first: Node) -> None:
    both = first, lab.nodes[2]
    start_hosts(both)
    with nas.shared(writers.make_disk(lab.folder / "web.img"), both):
        writers.define_machine(Shell(first), "web", writers.served(nas.SOCKET))
        first.run(["virsh", "start", "web"])
        wait_for_owner(first, "web", first.name)
        first.run(["slipway", "ha", "add", "web"])
        for lost, other in (both, both[::-1]):
            wait_for_ha(other, "web", lost.name)
            written = writers.next_write([Shell(lost)], "web").numbers[-1]
            lost.power_off()
            wait_for_ha(other, "web", other.name)
            assert writers.next_write([Shell(other)], "web").numbers[-1] > written
            lost.boot()
            wait_online(other, {"node1", "node2"}, ENABLE_SECONDS)
            wait_for_vote(lost)
        numbers = writers.read_writes(map(Shell, both), "web").numbers
        assert len(numbers) == len(set(numbers))
