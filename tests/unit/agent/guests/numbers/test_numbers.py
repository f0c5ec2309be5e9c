"""Every guest has one number, keeps it, and shares it with no other guest."""

from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import pytest

from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.guests.numbers import table
from agent.guests.numbers.holding import carrying_number, reserving_number
from agent.guests.numbers.model import TABLE, Entry, NumberTable
from agent.guests.numbers.operations import list_guest_numbers, list_used_numbers
from agent.guests.numbers.plan import MAX_DELETED_ENTRIES


def create(cluster, number, name, node="node1"):
    with cluster.on(node), reserving_number(number, "vm", name, cluster):
        cluster.define(f"vm-{name}", node, claim=False)


def test_nothing_is_stored_until_a_number_is_used(cluster):
    create(cluster, None, "web")
    with (
        carrying_number("vm", "web", "shop", cluster),
        reserving_number(100, "vm", "db", cluster, dry_run=True),
    ):
        pass
    assert cluster.writes == 0


def test_a_thousand_guests_are_numbered_in_one_write(cluster):
    for index in range(1000):
        cluster.define(f"container-c{index}", f"node{index % 3 + 1}")
    first = cluster.numbers()
    assert sorted(first.values()) == list(range(100, 1100))
    assert (cluster.numbers(), cluster.writes) == (first, 1)


def test_a_number_follows_its_guest_to_another_node(cluster):
    create(cluster, 205, "web")
    assert cluster.writes == 2
    cluster.claim("vm-web", "node2")
    assert [(x.number, x.name, x.node) for x in list_guest_numbers(Request())] == [
        (205, "web", "node2")
    ]
    assert cluster.writes == 2


def test_one_of_two_simultaneous_creations_wins(cluster, monkeypatch):
    both_have_read, commit, waited = Barrier(2, timeout=30), cluster.commit, []

    def commit_together(*arguments):
        if len(waited) < 2:
            waited.append(True)
            both_have_read.wait()
        return commit(*arguments)

    monkeypatch.setattr(cluster, "commit", commit_together)
    with ThreadPoolExecutor() as pool:
        calls = [pool.submit(create, cluster, 300, node, node) for node in ("node1", "node2")]
    errors = [str(call.exception()) for call in calls if call.exception()]
    assert len(errors) == 1 and "number 300 already exists" in errors[0]
    assert list(cluster.numbers().values()) == [300]


@pytest.mark.parametrize("node", ["node1", "node2"])
def test_a_number_is_in_use_during_the_creation_and_free_after_a_failure(cluster, node):
    with pytest.raises(OSError), reserving_number(300, "vm", "web", cluster):
        with pytest.raises(SlipwayError, match="number 300 already exists"):
            create(cluster, 300, "db", node)
        with pytest.raises(SlipwayError, match="named web already exists"):
            create(cluster, 301, "web", node)
        assert (list_used_numbers(Request(), cluster), cluster.numbers()) == ({300}, {})
        raise OSError
    assert list_used_numbers(Request(), cluster) == set()


def test_a_creation_under_a_used_name_leaves_that_guests_number(cluster):
    create(cluster, 205, "web")
    with pytest.raises(SlipwayError, match="named web already exists"):
        create(cluster, 206, "web")
    assert cluster.numbers() == {"vm-web": 205}


def test_a_deleted_guest_frees_its_number_without_a_write(cluster):
    create(cluster, 100, "web")
    cluster.undefine("vm-web")
    assert (list_used_numbers(Request(), cluster), cluster.writes) == (set(), 2)
    cluster.define("vm-other")
    assert cluster.numbers() == {"vm-other": 101}
    create(cluster, 100, "db")
    cluster.define("vm-web")
    assert cluster.numbers() == {"vm-db": 100, "vm-other": 101, "vm-web": 102}


def test_the_entries_of_deleted_guests_are_limited(cluster):
    old = tuple(Entry(100 + index, f"vm-old{index}") for index in range(500))
    TABLE.write(cluster, NumberTable(1, old))
    cluster.define("vm-web")
    assert len(table.update_table(cluster).table.entries) == MAX_DELETED_ENTRIES + 1


@pytest.mark.parametrize("was_defined", [False, True])
def test_a_creation_that_lost_its_power(cluster, was_defined):
    TABLE.write(cluster, NumberTable(1, (Entry(300, "vm-web", holder="node2"),)))
    if was_defined:
        cluster.define("vm-web", "node2", claim=False)
    cluster.online.remove("node2")
    assert list_used_numbers(Request(), cluster) == {300}
    cluster.online.add("node2")
    assert list_used_numbers(Request(), cluster) == ({300} if was_defined else set())
    with cluster.on("node2"):
        cluster.publish(["vm-web"], cluster)
    if not was_defined:
        create(cluster, 300, "web", "node2")
    assert cluster.numbers() == {"vm-web": 300}


def test_a_renamed_container_keeps_its_number_throughout(cluster):
    cluster.define("container-a")
    with pytest.raises(OSError), carrying_number("container", "a", "b", cluster):
        assert cluster.numbers() == {"container-a": 100}
        raise OSError
    with carrying_number("container", "a", "b", cluster):
        cluster.define("container-b")
        assert cluster.numbers() == {"container-a": 100}
        cluster.undefine("container-a")
        assert cluster.numbers() == {"container-b": 100}
    cluster.define("container-a")
    assert cluster.numbers() == {"container-b": 100, "container-a": 101}


@pytest.mark.parametrize("old_name", ["deleted", "still claimed", "reused"])
def test_a_vm_that_libvirt_has_renamed_keeps_its_number(cluster, old_name):
    create(cluster, 205, "web", "node2")
    cluster.define("vm-shop", "node2", like="vm-web")
    cluster.undefine("vm-web", claim=old_name != "still claimed")
    if old_name == "reused":
        cluster.define("vm-web")
    numbers = cluster.numbers()
    assert numbers.pop("vm-shop") == 205 and 205 not in numbers.values()


def test_a_copy_with_the_same_uuid_gets_its_own_number(cluster):
    create(cluster, 205, "web")
    cluster.define("vm-copy", "node2", like="vm-web")
    assert cluster.numbers() == {"vm-web": 205, "vm-copy": 100}


def test_the_guests_of_joining_nodes_keep_their_numbers_unless_they_are_taken(cluster):
    cluster.formed = False
    for number, name, node in ((205, "a", "node1"), (205, "b", "node2"), (100, "c", "node2")):
        create(cluster, number, name, node)
    assert (cluster.numbers(), cluster.writes) == ({"vm-a": 205}, 0)
    cluster.formed = True
    cluster.publish(["vm-a"], cluster)
    with pytest.raises(SlipwayError, match="already exists"):
        create(cluster, 205, "d")
    assert cluster.numbers() == {"vm-a": 205}
    with cluster.on("node2"):
        cluster.publish(["vm-b", "vm-c"], cluster)
    assert cluster.numbers() == {"vm-a": 205, "vm-b": 101, "vm-c": 100}


def test_a_standalone_node_does_not_list_a_container_that_has_no_configuration_yet(cluster):
    cluster.formed = False
    with reserving_number(205, "container", "incomplete", cluster):
        cluster.define("container-incomplete", claim=False)
        assert (cluster.numbers(), list_used_numbers(Request(), cluster)) == ({}, {205})


def test_without_quorum_only_numbered_guests_are_listed(cluster):
    create(cluster, 205, "web")
    cluster.define("vm-new")
    cluster.quorate = False
    assert cluster.numbers() == {"vm-web": 205}
    with pytest.raises(SlipwayError, match="no quorum"):
        create(cluster, 206, "db")


def test_a_damaged_entry_affects_no_other(cluster):
    cluster.define("vm-a")
    cluster.define("vm-b")
    cluster.kept["numbers"] = "?;2x5:vm-a: 206:vm-b:"
    assert cluster.numbers() == {"vm-a": 100, "vm-b": 206}
