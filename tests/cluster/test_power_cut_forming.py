"""Forming survives power cuts at each of its steps."""

from __future__ import annotations

import pytest

from image.tryout.wait import wait_until
from tests.cluster import kits
from tests.cluster.laboratory import (
    JOIN_SECONDS,
    finish,
    laboratory,
    node_ids,
)

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

BEFORE = ("asking whether", "starting Corosync", "waiting for")
CREATING = "creating the cluster"
AFTER = ("storing the certificates", "starting the member's services")


def wait_for_pause(nodes, count):
    """Return the nodes whose agent has reached its step, as soon as there are enough."""

    def list_paused():
        found = [x for x in nodes if x.run(["test", "-e", "/run/paused"], check=False).status == 0]
        return found if len(found) >= count else None

    return wait_until(list_paused, JOIN_SECONDS, "agents to reach their step", where=nodes[0].lab)


def test_the_power_fails_on_all_nodes_at_each_step():
    with laboratory("cutall") as lab:
        nodes, kit = [lab.machine(number) for number in (1, 2, 3)], lab.kit([1, 2, 3])
        for step in (*BEFORE, CREATING, *AFTER):
            for node in nodes:
                lab.start_agent(node, kit, pause_at=step)
            # A node that has missed the first write needs a signer, and those are paused.
            wait_for_pause(nodes, {CREATING: 1, **dict.fromkeys(AFTER, 2)}.get(step, 3))
            kit = ""
            kits.cycle_power(nodes)
        lab.form(nodes)
        kits.check_one_cluster(nodes)
        issued = [name for name in kits.read_records(nodes[0]) if name.startswith("issued-")]
        assert len(issued) == 2 * len(nodes)


def test_the_power_fails_on_one_node_at_each_step_and_two_never_arrive():
    with laboratory("cutone") as lab:
        nodes, kit = [lab.machine(number) for number in (1, 2, 3)], lab.kit([1, 2, 3, 4, 5])
        agents = {node.name: lab.start_agent(node, kit, pause_at=CREATING) for node in nodes[:2]}
        for step in BEFORE:
            lab.start_agent(nodes[2], kit if step == BEFORE[0] else "", pause_at=step)
            kits.cycle_power(wait_for_pause(nodes[2:], 1))
        agents["node3"] = lab.start_agent(nodes[2], pause_at=CREATING)
        (victim,) = wait_for_pause(nodes, 1)
        others = [node for node in nodes if node is not victim]
        victim.power_off()
        for node in others:
            node.run(["pkill", "--full", "cluster_step.py"])
            agents[node.name] = lab.start_agent(node)
        for step in AFTER:
            victim.boot()
            lab.start_agent(victim, pause_at=step)
            wait_for_pause([victim], 1)
            victim.power_off()
        victim.boot()
        lab.form([victim])
        for node in others:
            finish(agents[node.name], node)
        kits.check_one_cluster(nodes)

        # The kit is still open, and its key valid, but node 3 has been a member.
        nodes[2] = kits.reinstall(lab, 3)
        kits.check_needs_token(lab, nodes[2], kit)
        done = lab.join(nodes[2], lab.token(nodes[0], "--node", "node3", "--replace"))
        assert done.status == 0, done.stdout + done.stderr
        assert [len(node_ids(node)) for node in nodes] == [3, 3, 3]
        kits.wait_until_kit_is_closed(nodes, kit)
        kits.check_needs_token(lab, lab.machine(4), kit)
