"""Two halves of a kit boot apart, and form one cluster when they meet."""

from __future__ import annotations

import pytest

from image.tryout.wait import wait_until
from tests.cluster import kits
from tests.cluster.laboratory import JOIN_SECONDS, finish, node_ids, online, why_not_quorate

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


@pytest.fixture(scope="module")
def kit(lab):
    return lab.kit([1, 2, 3, 4])


@pytest.fixture(scope="module")
def members(lab, kit):
    """Nodes 1 to 3. Node 4 has stopped waiting before the halves met, and so never arrives."""
    nodes = [lab.machine(number) for number in (1, 2, 3, 4)]
    with lab.switch.split([3, 4]):
        agents = [lab.start_agent(node, kit) for node in nodes]
        for node in nodes:
            check_waits_for_other_half(node)
        assert "not online: node3, node4" in kits.read_log(nodes[0])
        refused = nodes[3].run(["slipway", "cluster", "create", "other"], check=False)
        assert "waiting for the other nodes of its kit" in refused.stderr
        nodes[3].run(["slipway", "cluster", "leave"], timeout=JOIN_SECONDS)
        finish(agents[3], nodes[3])
        assert not node_ids(nodes[3])
        nodes[3].power_off()
        # The agents' retries are limited in time, so they start again, as systemd starts them.
        for agent, node in zip(agents[:3], nodes, strict=False):
            node.run(["pkill", "--full", "cluster_step.py"], check=False)
            agent.wait(timeout=60)
    lab.form(nodes[:3])
    return nodes[:3]


def check_waits_for_other_half(node):
    def has_reported():
        return "the cluster needs 3 of" in kits.read_log(node) or None

    wait_until(has_reported, JOIN_SECONDS, "the agent's report", where=node.name)
    assert len(online(node)) == 2
    assert why_not_quorate(node)
    assert kits.read_records(node) == {}


def test_the_halves_form_one_cluster(members):
    kits.check_one_cluster(members)


def test_removing_the_absent_node_closes_the_kit(members, kit):
    members[0].run(["slipway", "cluster", "remove", "node4"], timeout=JOIN_SECONDS)
    assert [node_ids(node) for node in members] == [[1, 2, 3]] * 3
    kits.wait_until_kit_is_closed(members, kit)


def test_a_member_leaves(members):
    members[2].run(["slipway", "cluster", "leave"], timeout=2 * JOIN_SECONDS)
    assert not node_ids(members[2])

    def is_removed():
        # pcs updates the remaining members last, and the command does not wait for that.
        return [node_ids(node) for node in members[:2]] == [[1, 2]] * 2 or None

    wait_until(is_removed, 120, "the members to drop node3", where=members[0].name)


def test_the_certificates_are_renewed(members):
    def read_authorities():
        return {(node.root / kits.STATE / "authority.crt").read_text() for node in members[:2]}

    def is_renewed():
        return len(read_authorities()) == 1 and read_authorities() != before or None

    before = read_authorities()
    members[0].run(["slipway", "cluster", "renew-authority"], timeout=JOIN_SECONDS)
    wait_until(is_renewed, JOIN_SECONDS, "new certificates", where=members[0].name)
