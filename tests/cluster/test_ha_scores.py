"""Where Pacemaker puts guests under HA, by its own scheduler and the real pcs, without a cluster.

The planned changes are done to a CIB in a file, in the tree of a node.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from agent.ha import plan
from agent.ha.model import HaGroup
from agent.ha.plan import HaCandidate
from agent.ownership.keys import OwnershipClaim
from tests.cluster.offline_cib import NODES, Offline, offline

__all__ = ["offline"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

WEB = HaCandidate("vm-web", OwnershipClaim("node1", ("1" * 64,)))
PROD = HaGroup(name="prod", nodes={"node1": 100, "node3": 300, "node2": 200}, restricted=False)
ONLY = HaGroup(name="only", nodes={"node2": 200, "node1": 100}, restricted=True)


def test_priorities_place_a_guest_and_the_next_node_takes_it_over(offline: Offline) -> None:
    offline.do(plan.plan_set_group(PROD, offline.situation()))
    assert offline.situation().groups == {"prod": PROD}
    offline.do(plan.plan_ha_add(WEB, "prod", offline.situation(), failback=True))
    under = offline.situation().resources["vm-web"]
    assert (under.group, under.failback, under.local) == ("prod", True, False)
    assert offline.place("vm-web") == "node3"
    assert offline.place("vm-web", "--node-down", "node3") == "node2"
    changed = PROD.model_copy(update={"nodes": {"node1": 300, "node3": 100}})
    offline.do(plan.plan_set_group(changed, offline.situation()))
    assert offline.situation().groups == {"prod": changed}
    assert offline.place("vm-web") == "node1"


def test_a_restricted_group_has_no_other_nodes(offline: Offline) -> None:
    offline.do(plan.plan_set_group(ONLY, offline.situation()))
    offline.do(plan.plan_ha_add(WEB, "only", offline.situation(), failback=False))
    said = offline.simulate()
    for node, score in (("node1", "100"), ("node2", "200"), ("node3", "-INFINITY")):
        assert f"vm-web allocation score on {node}: {score}" in said
    assert offline.place("vm-web") == "node2"
    both = ("--node-down", "node1", "--node-down", "node2", "--quorum", "1")
    assert offline.place("vm-web", *both) == ""


@pytest.mark.parametrize(("failback", "place"), [(True, "node3"), (False, "node1")])
def test_a_guest_goes_back_only_if_asked(offline: Offline, failback: bool, place: str) -> None:
    """It runs on node1, and the better node3 is back."""
    offline.do(plan.plan_set_group(PROD, offline.situation()))
    offline.do(plan.plan_ha_add(WEB, "prod", offline.situation(), failback=failback))
    offline.remember(1, _start(code=0))
    assert "vm-web" in offline.simulate()
    assert offline.place("vm-web") == place


def test_the_last_change_takes_a_guest_out(offline: Offline) -> None:
    offline.do(plan.plan_set_group(ONLY, offline.situation()))
    offline.do(plan.plan_ha_add(WEB, "only", offline.situation(), failback=False))
    offline.do(plan.plan_ha_remove("vm-web", offline.situation(), node="node1", copied=True).begin)
    situation = offline.situation()
    assert situation.resources == {} and "rsc_location" not in offline.file.read_text()
    offline.do(plan.plan_remove_group("only", replace(situation)))
    assert offline.situation().groups == {}


def test_a_guest_that_could_start_nowhere_is_tried_again(offline: Offline) -> None:
    """The server of its disks was off after a power cut, and is back."""
    failed = 1_800_000_000
    offline.do(plan.plan_ha_add(WEB, None, offline.situation(), failback=False))
    for number in range(1, len(NODES) + 1):
        offline.remember(number, _failures(number, failed), _start(code=1, seconds=failed))
    for later, place in ((60, ""), (660, "node1")):
        now = datetime.fromtimestamp(failed + later, UTC).isoformat()
        assert offline.place("vm-web", "--set-datetime", now) == place


def _start(*, code: int, seconds: int = 0) -> str:
    """What a node remembers of its last start of vm-web. code: 0 when it succeeded."""
    return (
        '<lrm><lrm_resources><lrm_resource id="vm-web" class="ocf" provider="heartbeat"'
        ' type="VirtualDomain"><lrm_rsc_op id="vm-web_last_0" operation_key="vm-web_start_0"'
        ' operation="start" crm_feature_set="3.20.0" transition-key="1:1:0:0"'
        f' transition-magic="0:{code};1:1:0:0" call-id="1" rc-code="{code}" op-status="0"'
        f' interval="0" last-rc-change="{seconds}"/></lrm_resource></lrm_resources></lrm>'
    )


def _failures(node: int, seconds: int) -> str:
    """That vm-web may not start on a node any more, since its start has failed there."""
    name = "vm-web#start_0"
    return (
        f'<transient_attributes id="{node}"><instance_attributes id="status-{node}">'
        f'<nvpair id="count-{node}" name="fail-count-{name}" value="INFINITY"/>'
        f'<nvpair id="last-{node}" name="last-failure-{name}" value="{seconds}"/>'
        "</instance_attributes></transient_attributes>"
    )
