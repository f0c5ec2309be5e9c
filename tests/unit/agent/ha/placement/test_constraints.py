"""The constraints, as Pacemaker's own scheduler and tools treat them in a file."""

import re
from xml.etree import ElementTree
from xml.etree.ElementTree import SubElement

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.core import process
from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.ha import resource_xml
from agent.ha.model import HaGroup
from agent.ha.placement import constraints, enforcement, state
from agent.ha.placement.rules import Rule
from agent.ha.placement.status import assess
from agent.ownership.keys import OwnershipClaim
from tests.generated_cib import build_cib, build_resource


class Cluster:
    def __init__(self, path):
        self.path, self.rules, self.others, self.used = path, {}, {}, {}

    def start(self, nodes, *rules, **places):
        """A rule is like "apart a b". With a question mark, it is a preference."""
        cib = build_cib(nodes, [f"vm-{name}" for name in places])
        section = cib.find("configuration/constraints")
        for name, number in places.items():
            pin = {"id": f"pin-{name}", "rsc": f"vm-{name}", "node": f"node{number}"}
            SubElement(section, "rsc_location", pin, score="INFINITY")
        ElementTree.ElementTree(cib).write(self.path)
        self.step()
        self.delete("//rsc_location")
        for keep, *guests in map(str.split, rules):
            rule = Rule(keep=keep.rstrip("?"), guests=guests, strict="?" not in keep)
            self.rules[f"rule{len(self.rules)}"] = rule
        self.settle()

    def delete(self, xpath):
        run(["cibadmin", "--delete-all", "--force", "--xpath", xpath])

    def step(self, *events):
        """Run a transition, and return the action on each guest."""
        argv = ["crm_simulate", "-x", self.path, "--simulate", "--save-output", self.path]
        self.said = run([*argv, *events]).stdout
        return {y: x for x, y in re.findall(r"(?m)^  \* ([A-Z]\w+) +vm-(\S+) +\(", self.said)}

    def settle(self):
        assert enforcement.reconcile_constraints("node1", ClusterSnapshot()) == []
        assert self.step() == {}

    def set_role(self, name, role):
        run(["crm_resource", "-r", f"vm-{name}", "--meta", "-p", "target-role", "-v", role])
        return self.step()

    def move(self, name, node):
        enforcement.update_constraints(ClusterSnapshot(), {f"vm-{name}": node})
        enforcement.update_constraints(ClusterSnapshot())
        run(["crm_resource", "-r", f"vm-{name}", "--move", "--node", node])
        enforcement.update_constraints(ClusterSnapshot())
        actions = self.step()
        self.delete("//rsc_location[starts-with(@id,'cli-')]")
        assert self.step() == {}
        return actions

    @property
    def state(self):
        return state.read_state(self.rules, ClusterSnapshot())

    @property
    def places(self):
        return {key[3:]: int(node[4:] or 0) for key, node in self.state.layout.places.items()}

    @property
    def candidates(self):
        return constraints.parse_candidates(self.state.constraints)


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    made = Cluster(tmp_path / "cib.xml")

    def list_claims(_texts):
        return {f"vm-{x}": OwnershipClaim(f"node{n}", ("1",)) for x, n in made.others.items()}

    monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", str(made.path))
    monkeypatch.setattr(enforcement.local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(enforcement.guard, "read_membership", lambda: None)
    monkeypatch.setattr(enforcement.controller, "read_state", lambda _node: "S_IDLE")
    monkeypatch.setattr(enforcement.controller, "find_designated", lambda: "node1")
    monkeypatch.setattr(enforcement, "MAX_DISCARDS", 0)
    monkeypatch.setattr(enforcement, "read_rules", lambda _: made.rules)
    monkeypatch.setattr(state.attrd, "read_private_attribute", lambda _name: made.used)
    monkeypatch.setattr(state, "parse_claims", list_claims)
    return made


@pytest.fixture
def large(cluster, monkeypatch):
    monkeypatch.setattr(constraints, "MANY_PROBES", 10)
    cluster.start(9, a=1, b=2)
    return cluster


@pytest.mark.parametrize("nodes, lost, refuge", [(3, 1, 0), (3, 2, 0), (4, 1, 4), (4, 3, 4)])
def test_a_failover_keeps_guests_apart_and_displaces_none(cluster, nodes, refuge, lost):
    cluster.start(nodes, "apart a b c", a=1, b=2, c=3)
    name = "abc"[lost - 1]
    assert list(cluster.step(f"--node-fail=node{lost}")) == [name]
    assert cluster.step() == {}
    cluster.settle()
    assert cluster.places == {"a": 1, "b": 2, "c": 3, name: refuge}


def test_guests_that_fail_at_once_do_not_meet(cluster):
    cluster.start(3, "apart a b", a=1, b=2)
    cluster.step("--node-fail=node1", "--node-fail=node2")
    assert sorted(cluster.places.values()) == [0, 3]


@pytest.mark.parametrize("rule, refuge", [("apart", 3), ("apart?", 3), ("together?", 2)])
def test_a_guest_without_ha_counts(cluster, rule, refuge):
    cluster.others["b"] = 2
    cluster.start(3, f"{rule} a b", a=1, ballast=refuge)
    cluster.step("--node-fail=node1")
    assert cluster.places["a"] == refuge


def test_a_preference_gives_way(cluster):
    cluster.start(2, "apart? a b", a=1, b=2)
    cluster.step("--node-fail=node1")
    assert cluster.places == {"a": 2, "b": 2}
    assert [x.strict for x in assess(cluster.state).violations] == [False]


@pytest.mark.parametrize("rule, node", [("apart a b", 1), ("together a b", 2)])
def test_a_violated_rule_moves_nothing_and_is_reported(cluster, rule, node):
    cluster.start(3, rule, a=1, b=node)
    assert [x.rule for x in assess(cluster.state).violations] == ["rule0"]
    assert cluster.move("a", "node2") == {"a": "Migrate"}
    assert not assess(cluster.state).violations


@pytest.mark.parametrize("name", "ac")
def test_guests_move_together_but_stop_alone(cluster, name):
    cluster.start(4, "together a b c", "apart c d", a=1, b=1, c=1, d=4)
    assert cluster.move(name, "node2") == dict.fromkeys("abc", "Migrate")
    assert cluster.set_role(name, "Stopped") == {name: "Stop"}
    cluster.settle()
    cluster.step("--node-fail=node2")
    cluster.settle()
    assert cluster.set_role(name, "Started") == {name: "Start"}
    assert {cluster.places[x] for x in "abc"} in ({1}, {3})


def test_the_constraints_go_with_their_rule_or_guest(cluster):
    cluster.start(3, "apart a b c", a=1, b=2, c=3)
    run_plan([resource_xml.plan_delete_resource("vm-b")])
    cluster.rules.clear()
    enforcement.update_constraints(ClusterSnapshot())
    assert not len(cluster.state.constraints)


def test_a_plan_is_dropped_after_a_concurrent_change(cluster, monkeypatch):
    cluster.start(3, a=1, b=2)
    cluster.rules["far"] = Rule(keep="apart", guests=("a", "b"))
    monkeypatch.setattr(enforcement, "_must_narrow", lambda _: cluster.delete("//*[@id='vm-b']"))
    enforcement.update_constraints(ClusterSnapshot())
    assert {x.get("rsc") for x in cluster.state.constraints} == {"vm-a"}


def test_a_guest_that_has_just_migrated_is_not_displaced(cluster):
    cluster.start(4, "apart a b", a=1, b=2)
    cluster.move("b", "node3")
    assert cluster.step("--node-fail=node1") == {"a": "Move"}


def test_a_guest_that_cannot_start_leaves_its_running_partner_alone(cluster):
    cluster.start(3, "together a b", a=1, b=1)
    cluster.set_role("a", "Stopped")
    cluster.settle()
    run(["crm_resource", "-r", "vm-a", "--ban", "--node", "node1"])
    assert cluster.set_role("a", "Started") == {}


def test_a_group_that_leaves_no_node_is_refused(cluster):
    cluster.start(3, "apart a b", a=1, b=2)
    group = HaGroup(name="one", nodes={"node2": 1}, restricted=True)
    with pytest.raises(SlipwayError, match="node2: the rule rule0 keeps a apart from b"):
        enforcement.prepare_groups({"vm-a": group}, ClusterSnapshot(), dry_run=True)


def test_capacity_counts_other_guests_and_rules(cluster):
    cluster.start(2, a=1, b=1, c=2)
    cluster.used["node2"] = str(6 << 30)
    assert assess(cluster.state).shortages == ()
    cluster.used["node2"] = str(7 << 30)
    assert [(x.node, x.without_memory) for x in assess(cluster.state).shortages] == [
        ("node1", ("b",))
    ]
    cluster.rules["far"] = Rule(keep="apart", guests=("a", "c"))
    assert [x.without_node for x in assess(cluster.state).shortages] == [("a",), ("c",)]


def test_a_guest_is_probed_on_each_node_on_which_it_can_start(large):
    nodes = large.candidates["vm-a"]
    large.delete("//lrm")
    large.step()
    assert sorted(re.findall(r"vm-a +monitor on (\w+)", large.said)) == sorted(nodes)
    assert len(nodes) == constraints.CANDIDATES and "node1" in nodes
    large.step(*(f"--node-fail={node}" for node in nodes))
    assert large.places["a"] == 0
    enforcement.reconcile_constraints("node1", ClusterSnapshot())
    assert large.step()["a"] == "Start"


def test_a_running_guest_is_found_again_after_any_move(large):
    target = min(set(large.state.members).difference(large.candidates["vm-a"]))
    assert large.move("a", target) == {"a": "Migrate"}
    large.settle()
    assert len(large.candidates["vm-a"]) == constraints.CANDIDATES
    large.delete("//lrm")
    large.step()
    assert re.search(rf"(?s)vm-a +monitor on {target}.*vm-a +start on", large.said)


def test_the_owner_stays_a_candidate_while_pacemaker_does_not_know_the_guest(large):
    large.others["a"] = min(n for n in range(1, 10) if f"node{n}" not in large.candidates["vm-a"])
    large.delete("//lrm")
    enforcement.reconcile_constraints("node1", ClusterSnapshot())
    assert f"node{large.others['a']}" in large.candidates["vm-a"]


def test_no_candidate_is_removed_while_pacemaker_works(large, monkeypatch):
    before = set(large.candidates["vm-a"])
    monkeypatch.setattr(enforcement.controller, "read_state", lambda _: "S_TRANSITION_ENGINE")
    enforcement.update_constraints(
        ClusterSnapshot(), {"vm-a": min(set(large.state.members) - before)}
    )
    assert enforcement.reconcile_constraints("node1", ClusterSnapshot()) == ["Pacemaker to be idle"]
    assert set(large.candidates["vm-a"]) > before


def test_history_is_discarded_only_where_the_guest_is_not(large):
    large.delete("//rsc_location[@node='node1']")
    whole = ElementTree.parse(large.path).getroot()
    found = enforcement.list_needless_probes(whole, ClusterSnapshot().status)
    assert ("vm-b", "node1") in found and ("vm-a", "node1") not in found
    assert not any(node in large.candidates[resource] for resource, node in found)
    assert large.step()["a"] == "Migrate"


def test_a_new_guest_has_its_candidates_at_once_or_is_refused(large, monkeypatch):
    large.others["new"] = 7
    own = enforcement.plan_admission("vm-new", None, ClusterSnapshot())
    run_plan([resource_xml.plan_create_resource(build_resource("vm-new"), own, {})])
    large.step()
    probed = re.findall(r"vm-new +monitor on (\w+)", large.said)
    assert len(probed) == constraints.CANDIDATES and "node7" in probed
    monkeypatch.setattr(constraints, "MAX_PROBES", 15)
    with pytest.raises(SlipwayError, match="16 pairs of a guest and a node, but the limit is 15"):
        enforcement.plan_admission("vm-more", None, ClusterSnapshot())


def test_a_guest_with_another_constraint_gets_all_nodes_in_one_write(large, monkeypatch):
    monkeypatch.setattr(enforcement, "MAX_DELETIONS", 1)
    run(["crm_resource", "-r", "vm-a", "--ban", "--node", "node9"])
    enforcement._try_update({}, ClusterSnapshot())
    assert list(large.candidates) == ["vm-b"]
