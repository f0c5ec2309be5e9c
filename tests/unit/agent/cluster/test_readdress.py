"""A member gets other addresses: what is refused, and what Corosync is told."""

from __future__ import annotations

import pytest

from agent.cluster.readdress import NodeAddressChange, check_address_change, plan_address_change
from agent.core.command_plan import format_plan
from agent.core.errors import SlipwayError

MEMBERS = {"node1": ("192.0.2.1", "fd00::1"), "node2": ("192.0.2.2", "fd00::2")}


@pytest.mark.parametrize(
    ("node", "after", "said"),
    [
        ("node3", ("192.0.2.3", "fd00::3"), "not a member.*node1, node2"),
        ("node2", ("192.0.2.3",), "has 2 links.*192.0.2.2 fd00::2"),
        ("node2", ("fd00::3", "fd00::4"), "cannot replace 192.0.2.2"),
        ("node2", ("192.0.2.3", "fd00::1"), "fd00::1 belongs to node1"),
    ],
)
def test_what_cannot_be(node: str, after: tuple[str, ...], said: str) -> None:
    with pytest.raises(SlipwayError, match=f"(?s){said}"):
        check_address_change(NodeAddressChange(node, after, MEMBERS))


def test_only_links_that_change_are_touched_while_all_is_stopped() -> None:
    change = NodeAddressChange("node2", ("192.0.2.2", "fd00::22"), MEMBERS)
    check_address_change(change)
    assert change.both == ("192.0.2.2", "fd00::22", "fd00::2")
    stop, update, start = format_plan(plan_address_change(change)).splitlines()
    assert (stop, start) == ("pcs cluster stop --all", "pcs cluster start --all")
    assert update == "pcs cluster link update 1 node2=fd00::22"
    assert plan_address_change(NodeAddressChange("node2", MEMBERS["node2"], MEMBERS)) == ()
