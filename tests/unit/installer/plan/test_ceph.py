"""Disks for the cluster's Ceph: what the plan does with them, and what it refuses."""

from __future__ import annotations

import tomllib

import pytest

from agent.cluster.kit_tables import create_kit_tables
from agent.core.errors import SlipwayError
from agent.node import ceph
from image.core.stack_source import find_stack_file, read_stack_source
from installer.answers.problems import AnswerError
from installer.core import medium
from installer.plan.formatting import format_installation_plan
from installer.plan.model import InstallationPlan, UnpackImage, WriteCephConfig
from installer.plan.stack import check_answer_fits_stack
from installer.plan.storage_actions import SetPartitionName, WipeDisk
from installer.plan.validation import validate_answer
from installer.session.draft import draft_from_answer, validate_draft
from tests.unit.installer.plan.cluster_samples import node_config
from tests.unit.installer.plan.kit_samples import NOW, form, list_nodes, select
from tests.unit.installer.plan.member_samples import ENTRY, TANK, answer, plan
from tests.unit.installer.plan.storage.machines import content, disk

NFS = {"type": "nfs", "server": "nas.example.org", "export": "/guests"}


def create(count):
    """Return the first node's table of a kit with join tokens."""
    tables = create_kit_tables("lab", list_nodes(count), NOW, join_tokens=True)
    return tomllib.loads(tables["node1"])["cluster"]


@pytest.mark.parametrize(
    "selection",
    [{"disk-list": ["sdb", "sdc"]}, {"select": {"bus": "ata"}}, {"filter": {"ID_BUS": "ata"}}],
)
def test_each_selected_disk_gets_one_partition_of_its_whole_size(selection):
    entry = {"layout": "ceph", "network": "10.9.0.0/24"} | selection
    made = plan(answer(entry), disk("sdb", 4), disk("sdc", 100, logical_sector_bytes=4096))
    for planned in made.disks[1:]:
        (part,) = planned.partitions
        assert (planned.use, part.type, part.name) == ("data", "ceph", ceph.PARTITION_NAME)
        end = (part.last_sector + 1) * planned.logical_sector_bytes
        assert planned.size_bytes - end == ceph.MIB
    assert [x.device for x in select(made, WipeDisk)] == ["/dev/sda", "/dev/sdb", "/dev/sdc"]
    assert [x.name for x in select(made, SetPartitionName)][1:] == [ceph.PARTITION_NAME] * 2
    (action,) = select(made, WriteCephConfig)
    assert (action.disks, str(action.network)) == (("/dev/sdb", "/dev/sdc"), "10.9.0.0/24")
    assert node_config(made).data_pools == {}
    assert InstallationPlan.model_validate_json(made.model_dump_json()) == made


def test_the_plan_names_the_reserved_memory():
    text = format_installation_plan(plan(answer(ENTRY)))
    assert "Ceph on /dev/sdb for the storage cluster; 5.0 GiB of RAM are reserved" in text
    assert "give /dev/sdb to the cluster's Ceph" in text


@pytest.mark.parametrize(
    ("data", "layers"),
    [
        ([], []),
        ([TANK], [medium.ZFS_IMAGE]),
        ([ENTRY], [medium.CEPH_IMAGE]),
        ([TANK, ENTRY], [medium.CEPH_IMAGE, medium.ZFS_IMAGE, medium.ZFS_CEPH_IMAGE]),
    ],
)
def test_a_node_gets_only_the_layers_that_it_needs(data, layers):
    made = plan(answer(*data))
    images = [action.image for action in select(made, UnpackImage)]
    assert images == [medium.NODE_IMAGE, *layers, medium.TEMPLATE_IMAGE]


def test_a_reinstallation_leaves_an_unselected_ceph_disk_alone():
    contents = (content("/dev/sdb", "gpt"), content("/dev/sdb1", "ceph_bluestore"))
    used = disk("sdb", partitions=("/dev/sdb1",), contents=contents)
    made = plan(answer(wipe="selected"), used)
    assert made.disks[1].use == "untouched"
    assert not [action for action in made.actions if "sdb" in action.model_dump_json()]
    with pytest.raises(SlipwayError, match="does not allow erasing"):
        plan(answer(ENTRY), used)


def test_the_entry_survives_an_interactive_session():
    wanted = answer(ENTRY | {"network": "10.9.0.0/24", "monitor": "10.9.0.9"}, cluster=form(2))
    assert validate_draft(draft_from_answer(wanted))[0].disk_setup == wanted.disk_setup


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ([ENTRY | {"name": "fast"}], "always named cluster"),
        ([ENTRY | {"lvm": {"hdsize": 8}}], r"\[lvm\] options have no meaning for Ceph"),
        ([ENTRY | {"network": "10.9.0.1/24"}], "a network without host bits"),
        ([ENTRY | {"monitor": "quorum.example.org"}], "IP address"),
        ([ENTRY | {"network": "10.9.0.0/24", "monitor": "2001:db8::9"}], "both be IPv4"),
        ([ENTRY, ENTRY | {"disk-list": ["sdc"]}], "only one entry"),
        ([ENTRY, TANK | {"name": "cluster"}], "no other pool can have that name"),
        ([TANK | {"monitor": "192.0.2.9"}], 'monitor has no meaning with layout "zfs"'),
        ([{"layout": "lvm-thin", "disk-list": ["sdb"]}], 'layout "lvm-thin" needs name'),
    ],
)
def test_invalid_entries(data, message):
    with pytest.raises(AnswerError, match=message):
        answer(*data)


@pytest.mark.parametrize(
    ("keys", "tables", "message"),
    [
        ({}, {"cluster": {}}, "this node is in no cluster"),
        ({}, {"cluster": form(1)}, "the kit has only one"),
        ({}, {"cluster": form(2)}, "needs a third monitor"),
        ({}, {"cluster": create(2)}, "needs a third monitor"),
        ({"monitor": "192.0.2.11"}, {"cluster": form(2)}, "192.0.2.11 is node2"),
        ({"network": "10.8.0.0/24"}, {}, "no address in the network 10.8.0.0/24"),
        ({}, {"storage": [NFS | {"name": "cluster"}]}, "another storage has that name"),
        ({}, {"storages": {"cluster": NFS}}, "another storage has that name"),
    ],
)
def test_what_is_refused_without_hardware(keys, tables, message):
    wanted = answer(ENTRY | keys, **tables)
    with pytest.raises(SlipwayError, match=message):
        validate_answer(wanted)


@pytest.mark.parametrize("cluster", [form(2), create(2), {"mode": "create", "name": "lab"}])
def test_the_third_monitor_reaches_the_node(cluster):
    made = plan(answer(ENTRY | {"monitor": "192.0.2.9"}, cluster=cluster))
    assert str(select(made, WriteCephConfig)[0].monitor) == "192.0.2.9"


def test_a_local_pool_may_be_named_cluster_without_ceph():
    assert "cluster" in node_config(plan(answer(TANK | {"name": "cluster"}))).data_pools


def test_too_little_memory_and_too_small_a_disk_are_refused():
    assert plan(answer(ENTRY), memory_mib=3900)
    with pytest.raises(SlipwayError, match="needs 3 GiB of RAM, and this node has 2.0"):
        plan(answer(ENTRY), memory_mib=2048)
    with pytest.raises(SlipwayError, match="/dev/sdb is too small for Ceph"):
        plan(answer(ENTRY), disk("sdb", 3.9))


def test_a_stack_without_the_hypervisor_is_refused():
    stack = read_stack_source(find_stack_file("kvm-ha")).stack
    roles = tuple(role for role in stack.roles if role.name != "hypervisor")
    with pytest.raises(SlipwayError, match="needs the role hypervisor"):
        check_answer_fits_stack(answer(ENTRY), stack.model_copy(update={"roles": roles}))
