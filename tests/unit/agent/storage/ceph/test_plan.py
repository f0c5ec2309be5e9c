"""Where monitors run, and when a node or a disk may go."""

from __future__ import annotations

from itertools import pairwise

import pytest

from agent.core.errors import SlipwayError
from agent.node.ceph import GIB, MIB, CephConfig, check_memory, plan_memory
from agent.storage.ceph import plan
from agent.storage.ceph.model import EXTERNAL_MONITOR, CephNode, Osd, PlacementGroup
from tests.unit.agent.storage.ceph.samples import make_monitors, make_osd


def make_nodes(**memory):
    """A node without RAM has no Ceph."""
    return {
        name: CephNode(
            address=f"192.0.2.{ord(name)}", is_server=gib > 0, memory=gib, disks=(name,)[:gib]
        )
        for name, gib in memory.items()
    }


def list_addresses(*names):
    return {name: f"192.0.2.{ord(name[0])}" for name in names}


def test_a_cluster_forms_with_three_nodes_and_puts_monitors_on_the_largest():
    assert plan.plan_cluster("id", "a", make_nodes(a=8, b=8, c=0), CephConfig()) is None
    made = plan.plan_cluster("id", "a", make_nodes(a=4, b=8, c=16, d=8), CephConfig())
    assert (made.copies, made.monitors) == (3, list_addresses("b", "c", "d"))


def test_two_nodes_form_a_cluster_with_an_external_monitor():
    made = plan.plan_cluster("id", "a", make_nodes(a=8, b=8), CephConfig(monitor="192.0.2.9"))
    assert made.copies == 2
    assert made.monitors == {**list_addresses("a", "b"), EXTERNAL_MONITOR: "192.0.2.9"}


def test_nodes_outside_the_founders_network_do_not_count():
    nodes, config = make_nodes(a=8, b=8, c=8), CephConfig(network="192.0.2.96/29")
    assert plan.plan_cluster("id", "a", nodes, config).network == "192.0.2.96/29"
    nodes["c"] = nodes["c"].model_copy(update={"address": "198.51.100.3"})
    assert plan.plan_cluster("id", "a", nodes, config) is None


@pytest.mark.parametrize(
    ("current", "memory", "online", "wanted"),
    [
        ("abc", {"a": 4, "b": 4, "c": 4, "d": 64}, "dab", "abc"),
        ("abc", {"a": 4, "b": 4, "d": 4, "e": 8}, "abde", "abe"),
        ("abc", {"a": 4, "b": 4, "d": 4, "e": 8}, "dab", "dab"),
        ("abc", {"a": 4, "b": 4, "d": 0}, "dab", "ab"),
        ("abc", {"a": 4, "b": 4, "c": 0}, "abc", "abc"),
        ("abc", {"a": 4, "b": 4, "c": 0, "d": 4}, "abcd", "dab"),
        (("a", "b", EXTERNAL_MONITOR), {"a": 4, "b": 4, "c": 0}, "abc", None),
        (("a", "b", EXTERNAL_MONITOR), {"a": 4, "b": 4, "c": 4}, "abc", "abc"),
        (("a", "b", EXTERNAL_MONITOR), {"a": 4, "b": 4, "c": 4}, "ac", None),
    ],
)
def test_a_monitor_moves_only_if_its_node_cannot_run_it(current, memory, online, wanted):
    chosen = plan.choose_monitors(list_addresses(*current), make_nodes(**memory), set(online))
    assert chosen == list_addresses(*(wanted or current))


def test_a_voting_monitor_is_removed_only_after_its_successor_has_joined():
    wanted = list_addresses(*"dab")
    assert plan.select_obsolete_monitors(wanted, make_monitors("abc")) == []
    assert plan.select_obsolete_monitors(wanted, make_monitors("abcd")) == ["c"]
    assert plan.select_obsolete_monitors(wanted, make_monitors("ab", "c")) == ["c"]
    moved = wanted | {"d": "192.0.2.1"}
    assert plan.select_obsolete_monitors(moved, make_monitors("ab", "d")) == ["d"]


def test_a_stop_must_leave_a_majority_of_the_monitors():
    assert plan.explain_quorum_loss("a", make_monitors("abc")) == ""
    assert plan.explain_quorum_loss("c", make_monitors("ab", "c")) == ""
    assert "only 1 of Ceph's 3" in plan.explain_quorum_loss("a", make_monitors("ab", "c"))
    assert "only 1 of Ceph's 2" in plan.explain_quorum_loss("a", make_monitors("ab"))


@pytest.mark.parametrize(
    ("others", "reason"),
    [
        ([], "only 2 nodes"),
        ([make_osd(3, "b", 0)], "only 2 nodes"),
        ([make_osd(3, "a", 0, is_up=False)], "only 2 nodes"),
        ([make_osd(3, "a", 0, is_retiring=True)], "only 2 nodes"),
        ([make_osd(3, "a", 0, size=11)], "more than 85% full"),
        ([make_osd(3, "a", 0, size=11), make_osd(4, "b", 0, size=1000)], "more than 85% full"),
        ([make_osd(3, "a", 0, size=12)], ""),
        ([make_osd(3, "d", 0, size=12)], ""),
    ],
)
@pytest.mark.parametrize("old", [make_osd(0, "a"), make_osd(0, "a", 0, 0, is_up=False)])
def test_a_disk_is_removed_only_if_the_others_can_hold_all_copies(old, others, reason):
    osds = [old, make_osd(1, "b"), make_osd(2, "c"), *others]
    if reason:
        with pytest.raises(SlipwayError, match=reason):
            plan.check_disk_removal(old, osds, 3)
    else:
        assert plan.check_disk_removal(old, osds, 3) is None


@pytest.mark.parametrize(
    ("nodes", "monitor", "reason"),
    [("a", "", "three nodes"), ("ab", "", "third monitor"), ("abc", "192.0.2.9", "no external")],
)
def test_a_setup_that_cannot_survive_a_failure_is_refused(nodes, monitor, reason):
    with pytest.raises(SlipwayError, match=reason):
        plan.check_initial_nodes(nodes, monitor)


@pytest.mark.parametrize(
    ("gib", "disks", "per_osd", "reserved"),
    [(4, 1, 1536, 2048), (4, 2, 512, 1536), (64, 9, 3299, 32763), (128, 12, 4096, 52224)],
)
def test_the_memory_follows_the_nodes_size(gib, disks, per_osd, reserved):
    made = plan_memory(gib * GIB, disks)
    assert (made.per_osd // MIB, made.reserved // MIB) == (per_osd, reserved)
    assert check_memory(gib * GIB, disks) == ""
    assert "GiB of RAM" in check_memory(2 * GIB, disks)


def test_the_fullest_node_limits_the_free_space_while_each_holds_a_whole_copy():
    osds = [make_osd(0, "a"), make_osd(1, "a"), make_osd(2, "b", used=45), make_osd(3, "c")]
    assert plan.limit_available(90 * GIB, osds, 3) == 50 * GIB
    assert plan.limit_available(40 * GIB, osds, 3) == 40 * GIB
    assert plan.limit_available(90 * GIB, [*osds, make_osd(4, "d")], 3) == 90 * GIB
    osds[2] = make_osd(2, "b", used=0, size=0, is_up=False)
    assert plan.limit_available(90 * GIB, osds, 3) == 85 * GIB


@pytest.mark.parametrize(
    ("group", "reason"),
    [
        (PlacementGroup(state="active+undersized+degraded", acting=(1,)), ""),
        (PlacementGroup(state="stale+active+undersized+degraded", acting=(1,)), "1 stale+active"),
        (PlacementGroup(state="undersized+degraded+peered", acting=(1,)), "1 undersized"),
        (PlacementGroup(state="unknown"), "1 unknown"),
        (PlacementGroup(state="active+recovering", acting=(1,), unfound=2), "1 missing objects"),
        (PlacementGroup(state="active+clean", acting=(0, 1)), "1 not yet reported"),
    ],
)
def test_a_disk_that_is_down_is_needed_unless_all_data_is_served_without_it(group, reason):
    osds = [Osd(id=0, uuid="a", node="a"), Osd(id=1, uuid="b", node="b", is_up=True)]
    found = plan.explain_missing_data([group], osds)
    assert reason in found and bool(found) == bool(reason)


@pytest.mark.parametrize(
    ("servers", "options", "wanted"),
    [
        ("abcd", {}, "abc"),
        ("abcdef", {}, "abcde"),
        ("abcd", {"dead": "c"}, "dab"),
        ("abc", {"dead": "c"}, "abc"),
        ("abcdef", {"placed": "def"}, "def"),
    ],
)
def test_the_monitors_follow_the_servers_and_the_administrator(servers, options, wanted):
    nodes = make_nodes(**dict.fromkeys(servers, 8))
    chosen = plan.choose_monitors(list_addresses(*"abc"), nodes, servers, **options)
    assert chosen == list_addresses(*wanted)


def test_a_monitor_counts_as_absent_only_outside_a_maintenance():
    monitors = make_monitors("a", "bcd")
    assert plan.track_absence({"a": 1, "b": 2, "d": 3}, monitors, "d", 9) == {"b": 2, "c": 9}


@pytest.mark.parametrize("wanted", ["def", "abcde", "cdefg", "abc"])
def test_at_most_one_monitor_is_new_in_each_step(wanted):
    steps = [set("abc"), *map(set, plan.list_monitor_steps("abc", wanted))]
    assert steps[-1] == set(wanted)
    assert all(len(new - old) <= 1 and len(new) >= 3 for old, new in pairwise(steps))


@pytest.mark.parametrize(
    ("nodes", "used", "is_at_risk"),
    [
        *(("aabbcc", 60, True), ("aabbcc", 44, False)),
        *(("abcd", 73, True), ("abcd", 66, False), ("abc", 70, False)),
    ],
)
def test_a_pool_that_could_not_restore_its_copies_is_noticed(nodes, used, is_at_risk):
    osds = [make_osd(number, node, used) for number, node in enumerate(nodes)]
    assert bool(plan.find_irreplaceable_disk(osds, 3)) == is_at_risk


def test_a_class_needs_enough_nodes_and_the_fastest_comes_first():
    disks = [(x, kind) for kind in ("hdd", "ssd") for x in "abc"] + [("a", "nvme")] * 3
    osds = [make_osd(number, x, device_class=kind) for number, (x, kind) in enumerate(disks)]
    assert plan.list_usable_classes(osds, 3) == ["ssd", "hdd"]
    assert [plan.count_groups(disks, 3) for disks in (3, 40, 80)] == [128, 1024, 2048]
