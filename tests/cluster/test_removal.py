"""A member is removed while another is off, which comes back by itself."""

from __future__ import annotations

import pytest

from image.tryout.wait import wait_until
from tests.cluster.conftest import members
from tests.cluster.laboratory import Laboratory, configuration, leader, wait_online

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# The member that leads looks every two minutes.
BACK_SECONDS = 600.0


def test_who_was_off_when_a_member_was_removed_comes_back(lab: Laboratory, first) -> None:
    second, third, fourth = members(lab, first, 2, 3, 4)
    wait_online(first, {"node1", "node2", "node3", "node4"})
    third.power_off()
    wait_online(first, {"node1", "node2", "node4"})
    first.run(["slipway", "cluster", "remove", "node4"], timeout=600)
    key = first.root / "etc/corosync/authkey"
    before = key.read_bytes()
    refused = ["virsh", "--connect", "qemu+tls://node1/system", "uri"]
    first.run(["systemctl", "start", "libvirtd.service"])

    def turned_away() -> bool | None:
        return fourth.run(refused, check=False).status != 0 or None

    wait_until(turned_away, BACK_SECONDS, "the removed member to be refused", where=first.name)
    assert second.run(["slipway", "cluster", "status"], check=False).status == 0
    third.boot()
    wait_online(first, {"node1", "node2", "node3"}, BACK_SECONDS)
    wait_until(
        lambda: "node4" not in configuration(third) or None,
        BACK_SECONDS,
        "the configuration of now",
        where=third.name,
    )
    wait_until(
        lambda: key.read_bytes() != before or None, BACK_SECONDS, "a new key", where=first.name
    )
    copy = third.root / "etc/corosync/authkey"
    wait_until(
        lambda: copy.read_bytes() == key.read_bytes() or None, 30, "the same key", where=third.name
    )


def test_a_controller_that_missed_a_removal_does_not_undo_it(lab, first):
    second, third, _ = members(lab, first, 2, 3, 5)
    # This keeps the former controller from updating it first.
    third.run(["systemctl", "mask", "slipway-pcsd.socket"])
    third.power_off()
    wait_online(first, {"node1", "node2", "node5"})
    first.run(["slipway", "cluster", "remove", "node5"], timeout=600)
    key = first.root / "etc/corosync/authkey"
    before = key.read_bytes()
    # After a cold start, Corosync waits for all nodes in its file.
    for node in (first, second):
        node.power_off()
    for node in (third, first, second):
        node.boot()
    wait_online(first, {"node1", "node2", "node3"}, BACK_SECONDS)
    assert "node5" in configuration(third)
    for node in (first, second):
        node.run(["systemctl", "stop", "pacemaker"], timeout=600)
    status = ["crm_mon", "--one-shot"]
    wait_until(
        lambda: "DC: node3" in third.run(status).stdout or None,
        120,
        "the election",
        where=third.name,
    )
    for node in (first, second):
        node.run(["systemctl", "start", "pacemaker"])
    third.run(["sh", "-c", "systemctl unmask $0 && systemctl start $0", "slipway-pcsd.socket"])
    wait_until(lambda: key.read_bytes() != before or None, BACK_SECONDS, "a key", where=first.name)
    assert leader(third) == third.name
    assert not any("node5" in configuration(node) for node in (first, second, third))
    nodes = ["cibadmin", "--query", "--scope", "nodes"]
    what = "Pacemaker to forget the node"
    wait_until(lambda: "node5" not in third.run(nodes).stdout or None, 120, what, where=third.name)
