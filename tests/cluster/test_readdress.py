"""A member gets another address, and its earlier one goes."""

from __future__ import annotations

import pytest

from agent.core.process import run
from tests.cluster.laboratory import Laboratory, configuration, wait_online

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

NEW = "10.99.0.77"


def test_a_member_is_reached_at_its_new_address(lab: Laboratory) -> None:
    first = lab.create(1)
    second = lab.add(2, first)
    wait_online(first, {"node1", "node2"})
    old, other = second.addresses
    change = ["slipway", "cluster", "links", "set", "node2", NEW, other]
    assert f"node2={NEW}" in first.run([*change, "--explain"]).stdout
    place = ["ip", "-n", second.namespace, "address"]
    run([*place, "add", f"{NEW}/24", "dev", "eth0"])
    first.run(change, timeout=1200)
    # Addresses of a network go with its first one.
    run([*place, "del", f"{old}/24", "dev", "eth0"])
    run([*place, "replace", f"{NEW}/24", "dev", "eth0"])
    wait_online(first, {"node1", "node2"})
    for member in (first, second):
        assert NEW in configuration(member) and f"{old}\n" not in configuration(member)
        said = member.run(["pcs", "pcsd", "status"]).stdout
        assert said.count("Online") == 2
    assert NEW in (first.root / "etc/hosts").read_text()
