"""Ceph's status in the shape that clients of Proxmox VE expect."""

import pytest

from agent.cluster.names import local_node_name
from agent.storage.ceph import availability
from agent.storage.ceph.model import CephProblem, CephStatus, Monitor, Osd

PATH = "/cluster/ceph/status"


@pytest.fixture
def report(monkeypatch):
    def set_status(**values):
        monkeypatch.setattr(availability, "read_status", lambda: CephStatus(**values))

    return set_status


def test_a_cluster_without_ceph_gives_the_error_that_clients_recognize(api, report):
    report(state="absent")
    answer = api.get(PATH)
    assert answer.status == 500
    assert answer.message.startswith("pveceph configuration not initialized")


def test_both_routes_return_the_health_and_the_raw_capacity(api, report):
    report(
        state="ready",
        health="warning",
        fsid="id",
        used_bytes=9,
        monitors=[Monitor(name=x, address="192.0.2.1", in_quorum=x == "a") for x in "ab"],
        disks=[
            Osd(id=x, uuid="u", is_up=x > 0, is_in=True, size_bytes=100, used_bytes=10)
            for x in range(3)
        ],
        problems=[CephProblem(name="OSD_DOWN", level="warning", what="down", todo="Start it.")],
    )
    check = {
        "severity": "HEALTH_WARN",
        "summary": {"message": "down"},
        "detail": [{"message": "Start it."}],
    }
    assert api.get(PATH).data == {
        "fsid": "id",
        "health": {"status": "HEALTH_WARN", "checks": {"OSD_DOWN": check}, "mutes": []},
        "quorum_names": ["a"],
        "monmap": {"num_mons": 2, "mons": [{"name": "a"}, {"name": "b"}]},
        "osdmap": {"num_osds": 3, "num_up_osds": 2, "num_in_osds": 3},
        "pgmap": {"data_bytes": 9, "bytes_used": 30, "bytes_avail": 270, "bytes_total": 300},
    }
    assert api.get(f"/nodes/{local_node_name()}/ceph/status").data == api.get(PATH).data
    assert api.get("/nodes/unknown/ceph/status").status == 500


def test_unknown_figures_are_omitted_during_an_outage(api, report):
    problem = CephProblem(name="UNREACHABLE", level="critical", what="no quorum")
    report(state="ready", health="critical", problems=[problem])
    found = api.get(PATH).data
    assert found["health"]["status"] == "HEALTH_ERR"
    assert set(found) == {"fsid", "health", "quorum_names"}
