"""Which clock has the cluster's time."""

from __future__ import annotations

from itertools import permutations

import pytest

from agent.cluster.clock.vote import MemberClockSample, elect_offset

HOURS = 8 * 3600


@pytest.mark.parametrize(
    ("unverified", "verified", "members", "elected"),
    [
        ([0], [], 1, 0),
        ([0], [], 2, None),
        ([0, HOURS], [], 3, None),
        ([0, 2], [], 3, 2),
        ([0, 2, HOURS], [], 3, 2),
        ([0, -HOURS, -HOURS + 1], [], 3, -HOURS + 1),
        ([0, 1], [], 4, None),
        ([0, -HOURS], [], 2, 0),
        ([0, 1, 2], [HOURS], 5, HOURS),
        ([HOURS], [0, 0, HOURS], 4, 0),
    ],
)
def test_the_elected_offset(unverified, verified, members, elected) -> None:
    readings = [
        *(MemberClockSample(x, 0) for x in unverified),
        *(MemberClockSample(x, 10) for x in verified),
    ]
    assert {elect_offset(order, members) for order in permutations(readings)} == {elected}
