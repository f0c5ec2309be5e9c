"""A link is added only when every member has an address on it, and only once."""

import pytest

from agent.cluster.kit_additions import plan_added_links
from agent.core.errors import TransientError

WANTED = {f"node{x}": (f"192.0.2.{x}", f"198.51.100.{x}", f"203.0.113.{x}") for x in (1, 2)}
MEMBERS = {node: addresses[:2] for node, addresses in WANTED.items()}


def test_only_the_missing_links_are_added():
    (step,) = plan_added_links("node1", MEMBERS, WANTED)
    assert str(step) == "pcs cluster link add node1=203.0.113.1 node2=203.0.113.2"
    assert plan_added_links("node1", WANTED, {"node1": WANTED["node1"]}) == ()


@pytest.mark.parametrize("others", [{}, MEMBERS])
def test_a_member_without_an_address_is_named(others):
    with pytest.raises(TransientError, match="yet: node2"):
        plan_added_links("node1", MEMBERS, others | {"node1": WANTED["node1"]})
