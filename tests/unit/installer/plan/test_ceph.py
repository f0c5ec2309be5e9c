"""`layout = "ceph"` gives disks to the cluster, and is refused where Ceph cannot work."""

from __future__ import annotations

import tomllib
from datetime import UTC, datetime

import pytest

from agent.cluster.kit_tables import create_kit_tables
from agent.core.errors import SlipwayError
from agent.node import config
from installer.plan.model import UnpackImage
from installer.plan.planner import make_plan
from installer.plan.storage_actions import PartitionDisk, WipeDisk
from installer.plan.validation import validate_answer
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import STATIC, nic
from tests.unit.installer.plan.storage.machines import content, disk, machine

CEPH = {"layout": "ceph", "select": {"rotational": False}}
NAME = MINIMAL["global"]["fqdn"].partition(".")[0]
OSD = (content("/dev/sdb", "gpt"), content("/dev/sdb1", "ceph_bluestore"))


def make_cluster(count=3, **options):
    nodes = {NAME: [STATIC["cidr"].partition("/")[0]]}
    nodes |= {f"other{number}": [f"192.0.2.{200 + number}"] for number in range(1, count)}
    tables = create_kit_tables("lab", nodes, datetime.now(UTC), **options)
    return tomllib.loads(tables[NAME])["cluster"]


def make_answer(*pools, root=None, **keys):
    setup = (root or MINIMAL["disk-setup"]) | {"data": list(pools)}
    tables = {"network": STATIC, "disk-setup": setup, "cluster": make_cluster()}
    return load(MINIMAL | tables | keys).answer


def plan(answer, *disks, memory_mib=16384):
    disks = disks or (disk("sdb", 100, rotational=False), disk("sdc", 400, rotational=False))
    server = machine(disk("sda"), *disks, memory_mib=memory_mib)
    return make_plan(answer, server.model_copy(update={"interfaces": (nic(1),)}))


def list_layers(made):
    return [action.image for action in made.actions if isinstance(action, UnpackImage)][1:-1]


def read_node_config(made):
    return config.parse(next(x.content for x in made.files if x.path == str(config.PATH)))


def test_each_selected_disk_gets_one_partition_that_fills_it():
    made = plan(make_answer(CEPH))
    tables = {x.device: x.partitions for x in made.actions if isinstance(x, PartitionDisk)}
    for path, gib in (("/dev/sdb", 100), ("/dev/sdc", 400)):
        (partition,) = tables[path]
        assert partition.type == "ceph"
        assert (partition.last_sector + 1) * 512 == (gib << 30) - (1 << 20)
    node = read_node_config(made)
    assert node.ceph_disks and node.data_pools == {}
    assert "storage cluster: Ceph on /dev/sdb, /dev/sdc; reserves 2560 MiB of RAM" in made.summary


def test_only_a_node_with_ceph_disks_gets_the_layer():
    zfs = {"filesystem": "zfs", "zfs": {"raid": "raid0"}, "disk-list": ["sda"]}
    assert list_layers(plan(make_answer(CEPH))) == ["ceph.squashfs"]
    assert list_layers(plan(make_answer(CEPH, root=zfs))) == [
        "ceph.squashfs",
        "zfs-on-ceph.squashfs",
    ]
    without = plan(make_answer(root=zfs))
    assert list_layers(without) == ["zfs.squashfs"] and not read_node_config(without).ceph_disks


def test_a_disk_with_an_osd_is_erased_only_with_consent():
    with pytest.raises(SlipwayError, match="contain data"):
        plan(make_answer(CEPH), disk("sdb", rotational=False, contents=OSD))


def test_keep_osds_protects_a_disk_even_from_wipe():
    old, new = disk("sdb", rotational=False, contents=OSD), disk("sdc", rotational=False)
    made = plan(make_answer(CEPH | {"keep-osds": True}, wipe="selected"), old, new)
    assert [x.device for x in made.actions if isinstance(x, WipeDisk)] == ["/dev/sda", "/dev/sdc"]
    assert not any(getattr(action, "device", "") == "/dev/sdb" for action in made.actions)
    assert "/dev/sdb (kept)" in made.summary
    only = plan(make_answer(CEPH | {"keep-osds": True}), old)
    assert list_layers(only) == ["ceph.squashfs"] and read_node_config(only).ceph_disks


@pytest.mark.parametrize(
    ("pools", "reason"),
    [
        ([CEPH | {"name": "fast"}], 'always "cluster"'),
        ([CEPH | {"lvm": {"raid": "raid1"}}], "uses whole disks"),
        ([CEPH, CEPH], "only one data pool"),
        ([{"layout": "ceph"}], "exactly one of disk-list"),
        ([CEPH | {"layout": "lvm-thin", "name": "a", "keep-osds": True}], "has no meaning"),
        ([CEPH | {"layout": "lvm-thin"}], "needs name"),
    ],
)
def test_an_invalid_table_is_refused(pools, reason):
    with pytest.raises(SlipwayError, match=reason):
        make_answer(*pools)


@pytest.mark.parametrize(
    ("cluster", "reason"),
    [
        ({}, "this node is standalone"),
        (make_cluster(2), "needs 3 monitors on different hosts, and the kit has only 2"),
        (make_cluster(2, join_tokens=True), "the kit has only 2"),
    ],
    ids=["standalone", "two nodes", "two nodes with tokens"],
)
def test_a_cluster_that_is_too_small_is_refused(cluster, reason):
    with pytest.raises(SlipwayError, match=reason):
        validate_answer(make_answer(CEPH, cluster=cluster))


def test_a_cluster_of_unknown_size_gets_a_warning():
    answer = make_answer(CEPH, cluster={"mode": "create", "name": "lab"})
    assert "the storage cluster is created once 3 members have Ceph disks" in validate_answer(
        answer
    )


def test_too_little_ram_or_space_is_refused_before_any_disk_is_changed():
    with pytest.raises(SlipwayError, match="Ceph needs 1536 MiB of RAM"):
        plan(make_answer(CEPH), memory_mib=2048)
    with pytest.raises(SlipwayError, match="/dev/sdb is too small for Ceph"):
        plan(make_answer(CEPH), disk("sdb", 2, rotational=False))
