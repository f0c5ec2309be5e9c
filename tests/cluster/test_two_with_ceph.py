"""Ceph on two nodes and a network of its own, with a third monitor beside the quorum device."""

from __future__ import annotations

import shutil

import pytest

from agent.storage.ceph.model import POOL
from tests.cluster import ceph
from tests.cluster.ceph import refuse
from tests.cluster.laboratory import record, wait_online
from tests.cluster.members import read_json
from tests.cluster.qdevice import UNIT, add, certificates, fetch, wait_for_vote

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

NETWORK = "10.99.1.0/24"


@pytest.fixture(scope="module")
def rack():
    with ceph.open_rack("ceph2") as made:
        yield made


def test_two_nodes_lose_no_write(rack, tmp_path):
    first, second = nodes = rack.boot(1), rack.boot(2)
    rack.lab.form(nodes, rack.lab.kit((1, 2)))
    init = ["ceph", "init", *(f"{x.name}:{rack.plug_disk(x)}" for x in nodes), "--network", NETWORK]
    assert "third monitor" in refuse(first, *init)
    assert read_json(first, "ceph", "status")["state"] == "absent"

    server = rack.lab.machine(9)
    shutil.copy(fetch("corosync-qnetd", tmp_path), server.root / "root/qnetd.deb")
    server.run(["dpkg", "--install", "/root/qnetd.deb"])
    server.run(["systemctl", "restart", UNIT])
    add(first, server, certificates(server))
    wait_for_vote(first)
    init += ["--monitor", server.addresses[1]]
    assert "node2:/dev/none" in refuse(first, *init[:3], "node2:/dev/none", *init[4:])
    assert not first.run(["wipefs", rack.disks[1][0]]).stdout
    assert "monitor-script" in first.run(["slipway", *init], timeout=900).stdout
    first.run(["slipway", "ceph", "monitor-script", "monitor.sh"])
    shutil.copy(first.root / "root/monitor.sh", server.root / "root")
    server.run(["./monitor.sh"])
    status = ceph.wait_until_healthy(first, 2)
    assert status["copies"] == 2
    assert {x["address"] for x in status["monitors"]} == {x.addresses[1] for x in (*nodes, server)}

    ceph.wait_for_storage(first)
    writer = ceph.Writer(rack, "writer")
    writer.start_on(first)
    first.run(["virsh", "autostart", writer.name])
    with writer.timing() as pause:
        rack.cut_power(second)
        ceph.wait_for_problem(first, "OSD_DOWN")
    record(test="ceph of two", seconds_without_write=pause[0])

    # The second node's copy is outdated, and must not be served.
    rack.cut_power(first)
    rack.restore_power(second)
    read = [
        "timeout",
        "--foreground",
        "--signal=KILL",
        "45",
        "rbd",
        "export",
        f"{POOL}/writer",
        "/root/stale",
    ]
    second.run(["ceph", "--connect-timeout=120", "status"])
    assert second.run(read, check=False).status == 128 + 9
    rack.restore_power(first)
    wait_online(first, {"node1", "node2"}, ceph.SECONDS)
    ceph.wait_until_healthy(first, 2)
    writer.check_writes()
