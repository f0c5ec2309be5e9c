"""The parts of a takeover, from lines as a node's journal has them."""

from __future__ import annotations

import pytest

from image.tryout.errors import EmulationError
from tests.lab.takeover import parse

JOURNAL = """\
1419.9 node1 corosync[2289]:   [TOTEM ] A new membership (1.16) was formed. Members left: 3
1451.9 node1 pacemaker-fenced[2306]:  notice: Operation 'reboot' targeting node2 by node1 for \
pacemaker-controld.2310@node1: OK (Done)
1488.7 node1 pacemaker-controld[2310]:  notice: Requesting local execution of start operation for \
vm-nfs on node1
1521.8 node1 pacemaker-controld[2310]:  notice: Result of start operation for vm-nfs on node1: OK
"""


def test_each_part_begins_where_the_one_before_it_ends() -> None:
    assert parse(JOURNAL, "node2", "vm-nfs", 1413.0) == {
        "corosync misses the node": 6.9,
        "the node counts as reset": 32.0,
        "a node is chosen": 36.8,
        "it starts": 33.1,
    }


def test_a_part_that_is_missing_is_named() -> None:
    lines = JOURNAL.replace("node1: OK\n", "node1: Error\n")
    with pytest.raises(EmulationError, match="does not say when it starts"):
        parse(lines, "node2", "vm-nfs", 1413.0)
