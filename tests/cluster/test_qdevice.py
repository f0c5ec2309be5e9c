"""A quorum device: corosync-qnetd of Debian on a machine that is no member.

Its package is fetched from where the node's packages came from.
"""

from __future__ import annotations

import time

import pytest

from image.tryout.wait import wait_until
from tests.cluster.conftest import quorum_kept
from tests.cluster.laboratory import (
    Laboratory,
    configuration,
    finish,
    online,
    record,
    wait_online,
    why_not_quorate,
)
from tests.cluster.node import Node
from tests.cluster.qdevice import (
    UNIT,
    VOTE_SECONDS,
    add,
    certificates,
    device_votes,
    server,
    wait_for_vote,
)

__all__ = ["server"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

DATABASE = "/etc/corosync/qdevice/net/nssdb"


def silent(node: Node) -> bool | None:
    return None if device_votes(node) else True


def started(node: Node) -> str:
    """The number of the process corosync: another one after a restart."""
    return node.run(["systemctl", "show", "--value", "-p", "MainPID", "corosync"]).stdout


def test_a_server_that_is_down_is_refused(lab: Laboratory, first: Node, server: Node) -> None:
    text = certificates(server)
    server.run(["systemctl", "stop", UNIT])
    before = started(first)
    with quorum_kept(first):
        assert "does not answer" in add(first, server, text, status=1)
        assert "PEM are needed" in add(first, server, "", status=1)
    assert started(first) == before
    assert "device" not in configuration(first)
    server.run(["systemctl", "start", UNIT])


def test_two_members_get_a_device(lab: Laboratory, first: Node, server: Node) -> None:
    begin = time.monotonic()
    said = add(first, server, certificates(server))
    record(test="quorum device added", seconds=time.monotonic() - begin)
    assert f"quorum device: {server.addresses[0]} (ffsplit), votes" in said
    assert "1 of the 2 online nodes may fail now" in said
    for node in (first, lab.nodes[2]):
        wait_for_vote(node)
        assert "auto_tie_breaker: 1" not in configuration(node)
        assert "wait_for_all: 1" not in configuration(node)
        assert node.run(["systemctl", "is-enabled", "corosync-qdevice"]).stdout == "enabled\n"
    left = [path.name for path in (first.root / "var/lib/slipway/cluster").glob("qdevice*")]
    assert not left
    assert add(first, server, certificates(server))


def test_the_member_with_the_higher_id_goes_on_alone(
    lab: Laboratory, first: Node, server: Node
) -> None:
    second = lab.nodes[2]
    first.power_off()
    wait_online(second, {"node2"})
    assert why_not_quorate(second) is None
    first.boot()
    wait_online(second, {"node1", "node2"})
    wait_for_vote(first)


def test_the_last_member_keeps_the_vote_until_pacemaker_has_stopped(lab, first, server):
    second = lab.nodes[2]
    second.shut_down()
    first.run(["systemd-analyze", "log-level", "info"])
    cursor = first.run(["journalctl", "-n0", "--show-cursor"]).stdout.split()[-1]
    first.shut_down()
    first.boot()
    second.boot()
    log = first.run(["journalctl", "--after-cursor", cursor]).stdout
    assert log.index("Stopped pacemaker.service") < log.index("Stopping corosync-qdevice.service")
    wait_online(first, {"node1", "node2"})
    for node in (first, second):
        wait_for_vote(node)


def test_a_node_that_joins_waits_for_the_device_and_gets_it(
    lab: Laboratory, first: Node, server: Node
) -> None:
    server.run(["systemctl", "stop", UNIT])
    for node in (first, lab.nodes[2]):
        wait_until(lambda: silent(node), VOTE_SECONDS, "the device to be missed", where=node.name)
    assert "GIVES NO VOTE" in first.run(["slipway", "cluster", "status"]).stdout
    third = lab.machine(3)
    with quorum_kept(first):
        process = lab.start_join(third, lab.token(first, "--node", third.name))
        log = third.folder / "join.log"
        what = "the reason why it waits"
        wait_until(lambda: "no vote now" in log.read_text() or None, 180, what, where=third.name)
        server.run(["systemctl", "start", UNIT])
        begin = time.monotonic()
        finish(process, third)
        record(test="join with a quorum device", seconds=time.monotonic() - begin)
    assert online(first) == {"node1", "node2", "node3"}
    wait_for_vote(third)
    assert third.run(["systemctl", "is-enabled", "corosync-qdevice"]).stdout == "enabled\n"
    assert "Cluster Cert" in third.run(["certutil", "-L", "-d", DATABASE]).stdout


def test_it_is_taken_away(lab: Laboratory, first: Node, server: Node) -> None:
    server.run(["systemctl", "stop", UNIT])
    done = first.run(["slipway", "cluster", "qdevice", "remove"], check=False, timeout=900)
    assert done.status == 0, done.stdout + done.stderr
    assert "quorum device" not in done.stdout
    for number in (1, 2, 3):
        node = lab.nodes[number]
        assert "auto_tie_breaker: 1" in configuration(node)
        assert "wait_for_all: 1" in configuration(node)
        state = node.run(["systemctl", "is-active", "corosync-qdevice"], check=False).stdout
        assert state == "inactive\n"
        assert not (node.root / DATABASE.lstrip("/")).exists()
    assert why_not_quorate(first) is None
