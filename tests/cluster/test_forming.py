"""A kit's cluster forms with HA while node 1 is dead, and later works like a joined one."""

from __future__ import annotations

import time
from contextlib import ExitStack

import pytest

from agent.cluster.kit import ClusterKit
from agent.cluster.pacemaker.fencing import choose_timeouts
from agent.cluster.trust.token import issue_token
from image.tryout.wait import wait_until
from tests.cluster import kits
from tests.cluster.laboratory import configuration, node_ids, record, wait_online
from tests.cluster.watchdog import watchdog

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module")
def kit(lab):
    return lab.kit([1, 2, 3], ha=True)


@pytest.fixture(scope="module")
def pair(lab, kit):
    """Nodes 2 and 3, which no watchdog may reset."""
    nodes = [lab.machine(2), lab.machine(3)]
    with ExitStack() as stack:
        resets = [stack.enter_context(watchdog(x, choose_timeouts(3).watchdog)) for x in nodes]
        begin = time.monotonic()
        lab.form(nodes, kit)
        record(test="form two of three", seconds=time.monotonic() - begin)
        yield nodes
        assert resets == [[], []]


def wait_for_resource(node):
    def is_running():
        return "running on" in node.run(["crm_resource", "--locate", "-r", "probe"]).stdout or None

    wait_until(is_running, 180, "the resource to start", where=node.name)


def test_the_cluster_forms_with_ha_without_node_1(pair, kit):
    kits.check_one_cluster(pair)
    for node in pair:
        status = kits.read_status(node)
        assert status["ha"], status["why_off"]
        assert "for these nodes of its kit: node1;" in " ".join(status["advice"])
        secrets = [ClusterKit.decode(kit).key, (node.root / kits.STATE / "pcsd-token").read_text()]
        public = kits.read_log(node) + node.run(["journalctl"]).stdout
        public += node.run(["cibadmin", "--query"]).stdout
        assert [x for x in (*secrets, "PRIVATE KEY") if x in public] == []
        assert not node.run(["journalctl", "--quiet", "--unit=pcsd"]).stdout


def test_corosync_conf_is_what_pcs_would_write(lab, pair, kit):
    nodes = [
        [f"node{number}", *(f"addr={address}" for address in lab.switch.addresses(number))]
        for number in (1, 2, 3)
    ]
    options = "totem miss_count_const=1 token_coefficient=125".split()
    options += "quorum auto_tie_breaker=1 wait_for_all=1".split()
    setup = ["pcs", "cluster", "setup", "lab", *sum(nodes, []), *options, "--no-cluster-uuid"]
    pair[0].run([*setup, "--corosync_conf", "/root/by-pcs.conf"])
    uuid = f"    cluster_uuid: {ClusterKit.decode(kit).id}\n"
    by_pcs = (pair[0].root / "root/by-pcs.conf").read_text()
    assert configuration(pair[0]).replace(uuid, "") == by_pcs


@pytest.mark.matrix
def test_a_resource_starts_after_node_1_is_fenced(pair):
    pair[0].run(["pcs", "resource", "create", "probe", "ocf:pacemaker:Dummy"])
    wait_for_resource(pair[0])
    assert kits.read_status(pair[0])["fenced"] == ["node1"]


@pytest.mark.matrix
def test_a_cold_start_does_not_wait_for_node_1(lab, pair):
    kits.cycle_power(pair)
    lab.form(pair)
    kits.check_one_cluster(pair)
    wait_for_resource(pair[0])


@pytest.mark.matrix
def test_node_1_boots_later_and_is_a_member(lab, pair, kit):
    late = lab.machine(1)
    begin = time.monotonic()
    lab.form([late], kit)
    record(test="late node of a kit", seconds=time.monotonic() - begin)
    kits.check_one_cluster([late, *pair])
    assert kits.read_status(late)["ha"]
    assert "creating the cluster" not in kits.read_log(late)


@pytest.mark.matrix
def test_the_kit_is_closed_after_all_have_arrived(lab, pair, kit):
    nodes = [lab.nodes[1], *pair]
    kits.wait_until_kit_is_closed(nodes, kit)
    kits.check_one_cluster(nodes)


@pytest.mark.matrix
def test_a_reinstalled_node_needs_a_token_after_the_key_was_replaced(lab, pair, kit):
    node = kits.reinstall(lab, 1)
    kits.check_needs_token(lab, node, kit)
    done = lab.join(node, lab.token(pair[0], "--node", "node1", "--replace"))
    assert done.status == 0, done.stdout + done.stderr
    lab.form([node])
    wait_online(node, {"node1", "node2", "node3"})
    assert kits.read_status(node)["ha"]


@pytest.mark.matrix
def test_a_removed_node_that_is_reinstalled_needs_a_token(lab, pair, kit):
    pair[0].run(["slipway", "cluster", "remove", "node1"])
    assert node_ids(pair[1]) == [2, 3]
    node = kits.reinstall(lab, 1)
    kits.check_needs_token(lab, node, kit)
    node.run(["slipway", "cluster", "leave"])
    lab.form([node])
    assert not (node.root / "etc/corosync/corosync.conf").exists()


@pytest.mark.matrix
def test_a_node_can_abandon_a_join_whose_first_node_is_dead(lab):
    node = lab.machine(5)
    token = issue_token([f"{lab.switch.address(9, 0)}:2226"], "a" * 64, int(time.time()) + 3600)
    request = node.root / kits.STATE / "join.json"
    process = lab.start_join(node, token.encode())
    wait_until(lambda: request.exists() or None, 120, "the join to begin", where=node.name)
    lab.stop_join(node, process)
    node.run(["slipway", "cluster", "leave"])
    assert not request.exists()
    node.run(["slipway", "cluster", "create", "other"], timeout=600)
    assert node_ids(node) == [1]
