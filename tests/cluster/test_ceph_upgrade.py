"""A cluster of the previous release with Ceph is upgraded, while a VM writes to the pool."""

import json

import pytest

from tests.cluster import ceph
from tests.cluster.ceph_steps import sh, start_cluster, upgrade, wait
from tests.cluster.forms import has, submit_in_new_session, use
from tests.cluster.members import read_json
from tests.cluster.released import PREVIOUS, released_layer

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
KEPT = ("osd_heartbeat_grace", "osd_memory_target", "osd_op_queue", "osd_max_backfills")


def read_state(node):
    """Return the settings of the node's OSD, and the disks of each placement group."""
    settings = json.loads(sh(node, "ceph daemon /run/ceph/ceph-osd.*.asok config show"))
    groups = json.loads(sh(node, "ceph pg ls -f json"))["pg_stats"]
    return {key: settings[key] for key in KEPT}, {each["pgid"]: each["up"] for each in groups}


@pytest.fixture
def rack():
    with ceph.open_rack("cephup", released_layer()) as made:
        yield made


def test_the_settings_stay_and_no_data_moves(rack, tmp_path):
    writer = start_cluster(rack)
    first = rack[1]
    assert sh(first, "slipway --version") == f"slipway {PREVIOUS}"
    before = read_state(first)
    upgrade(rack, writer, tmp_path)
    assert read_state(first) == before
    assert read_json(first, "ceph", "status")["profile"] == "fast"
    sh(first, "slipway ceph set --profile standard")
    for node in rack.lab.nodes.values():
        wait(node, f"ceph daemon /run/ceph/ceph-osd.*.asok config get {KEPT[0]} | grep 20")
    writer.check_writes()
    # These nodes have no copy of their root, so the request is all that can be checked.
    requested = has("slipway upgrade status --json", '"returning"|"failed"')
    rollback = use("upgrade-node3 rollback", requested, confirmation="node3")
    submit_in_new_session(rack.lab, first, "nodes", rollback)
