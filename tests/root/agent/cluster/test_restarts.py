"""What restarts the daemons of all members, from its first look to its proof: fencing, a quorum
device, other addresses. tests/cluster has the same with the real ones.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.cluster import ha, membership_lock, qdevice, readdress, status
from agent.cluster.pacemaker import cib, fencing, sbd
from agent.cluster.qdevice import QuorumDeviceServer
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import process, wait
from agent.core.errors import OperatorRequiredError, SlipwayError, TransientError
from tests.root.agent.cluster.daemons import Daemons
from tests.root.agent.cluster.qdevice_samples import GOOD
from tests.unit.agent.cluster.status_samples import HARDWARE
from tests.unit.agent.own_node import own_folders
from tests.unit.fake_time import FakeTime

DEVICE = QuorumDeviceServer("q.example.org", "lms")
NEW = ("10.77.0.2", "10.77.1.22")


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Daemons]:
    with own_folders(tmp_path):
        made = Daemons()
        monkeypatch.setattr(process, "execute", made)
        monkeypatch.setattr(sbd, "_SYSTEMD", made)
        monkeypatch.setattr(cib, "read_properties", lambda: made.properties)
        monkeypatch.setattr(ClusterSnapshot, "properties", property(lambda _: made.properties))
        monkeypatch.setattr(fencing, "find_watchdog", lambda: HARDWARE)
        monkeypatch.setattr(wait, "time", FakeTime())
        monkeypatch.setattr(qdevice, "check_reachable", lambda _: None)
        for module in (ha, qdevice):
            monkeypatch.setattr(module, "Pcsd", lambda: made)
        for module in (qdevice, readdress):
            monkeypatch.setattr(module, "Cib", lambda: made.shared)
        yield made


def seen() -> status.ClusterState:
    return status.read_cluster("node1", ClusterSnapshot())[0]


def times() -> tuple[int, int]:
    return seen().fencing.watchdog_seconds, seen().fencing.fencing_seconds


def add_device() -> None:
    qdevice.add_device(DEVICE, GOOD.text(), "node1")


@pytest.mark.parametrize(("expected", "seconds"), [(0, (10, 30)), (8, (10, 30)), (9, (15, 45))])
def test_fencing_comes_with_one_restart(cluster: Daemons, expected: int, seconds) -> None:
    for _ in range(2):
        ha.enable_ha("node1", expected)
    assert seen().ha and (times(), cluster.stops) == (seconds, 1)


def test_fencing_that_does_not_work_is_told(cluster: Daemons, monkeypatch) -> None:
    monkeypatch.setattr(fencing, "find_watchdog", lambda: None)
    with pytest.raises(TransientError, match="HA is off: this node has no watchdog"):
        ha.enable_ha("node1")


@pytest.mark.parametrize(
    ("options", "said"), [({"two_node": "1"}, "two_node"), ({}, "without a tie breaker")]
)
def test_two_members_that_cannot_be_fenced(cluster: Daemons, options, said: str) -> None:
    cluster.made |= {"nodes": cluster.made["nodes"][:2], "quorum_options": options}
    cluster.write()
    with pytest.raises(OperatorRequiredError, match=said):
        ha.enable_ha("node1")
    cluster.made["quorum_options"] = {"auto_tie_breaker": "1"}
    cluster.write()
    ha.enable_ha("node1")


@pytest.mark.parametrize(
    "change",
    [
        lambda: ha.enable_ha("node1"),
        add_device,
        lambda: readdress.change_addresses("node2", NEW, "node1", dry_run=False),
    ],
)
def test_nothing_stops_while_a_guest_runs_or_a_member_is_off(cluster: Daemons, change) -> None:
    cluster.guests = True
    with pytest.raises(OperatorRequiredError, match="run under Pacemaker: vm1"):
        change()
    cluster.guests, cluster.late = False, 1
    with pytest.raises(TransientError, match="missing: node3"):
        change()
    assert not cluster.stops


@pytest.mark.parametrize("order", [1, -1])
def test_a_device_and_fencing_in_either_order(cluster: Daemons, order: int) -> None:
    for step in [add_device, lambda: ha.enable_ha("node1")][::order]:
        step()
    assert seen().ha and seen().quorum.device_votes and times() == (35, 70)
    assert (seen().quorum.device, seen().quorum.options) == ("lms", ())
    assert cluster.known_hosts == {DEVICE.host: "127.0.0.1:2226"}
    add_device()
    assert cluster.stops == 2
    qdevice.remove_device("node1")
    assert seen().ha and times() == (10, 30) and not cluster.known_hosts
    assert (seen().quorum.server, seen().quorum.options) == (
        "",
        ("auto_tie_breaker", "wait_for_all"),
    )
    with pytest.raises(SlipwayError, match="has no quorum device"):
        qdevice.remove_device("node1")


def test_the_devices_key_lies_there_only_while_nobody_joins(cluster: Daemons) -> None:
    key, during = ClusterStateDir().quorum_device, []
    cluster.on_stop = lambda: during.extend([key.read_text(), *cluster.shared.texts()])
    add_device()
    assert during == [GOOD.text(), membership_lock.LOCK.name]
    assert not key.exists() and not cluster.shared.texts()
    assert not cluster.properties and not cluster.late


def test_a_device_that_cannot_serve(cluster: Daemons, monkeypatch) -> None:
    def down(host: str) -> None:
        raise SlipwayError(f"{host} is down")

    with monkeypatch.context() as patched, pytest.raises(SlipwayError, match="org is down"):
        patched.setattr(qdevice, "check_reachable", down)
        add_device()
    cluster.made["cluster_name"] = "rack"
    cluster.write()
    with pytest.raises(SlipwayError, match="is for lab, and the cluster is rack"):
        add_device()
    assert not cluster.stops
    cluster.made["cluster_name"], cluster.server_votes = "lab", False
    cluster.write()
    with pytest.raises(TransientError, match="waiting for the vote of q.example.org"):
        add_device()


@pytest.mark.parametrize("corosync", [False, True])
def test_a_device_goes_from_a_cluster_that_is_down(
    cluster: Daemons, monkeypatch: pytest.MonkeyPatch, corosync: bool
) -> None:
    """corosync: it still runs, and has to be stopped."""
    add_device()
    monkeypatch.setattr(qdevice.view, "is_pacemaker_halted", lambda: corosync)
    cluster.running = False
    qdevice.remove_device("node1")
    assert seen().running and not seen().quorum.server and cluster.stops == 1 + corosync


def test_a_member_is_certified_for_both_addresses_while_they_change(
    cluster: Daemons, monkeypatch: pytest.MonkeyPatch
) -> None:
    happened = []

    def the_member_looks(_seconds: float) -> None:
        if asked := cluster.shared.kept.pop("links-node2", None):
            happened.append((asked, cluster.late))

    monkeypatch.setattr(wait.time, "sleep", the_member_looks)
    cluster.on_stop = lambda: happened.extend(cluster.shared.texts())
    readdress.change_addresses("node2", NEW, "node1", dry_run=False)
    assert happened == [
        (" ".join([*NEW, "10.77.1.2"]), 0),
        membership_lock.LOCK.name,
        (" ".join(NEW), 0),
    ]
    assert seen().members[1].addresses == NEW


def test_addresses_stay_where_they_cannot_change(cluster: Daemons) -> None:
    plan = readdress.change_addresses("node2", NEW, "node1", dry_run=True)
    assert "pcs cluster link update 1 node2=10.77.1.22" in plan.commands
    with pytest.raises(SlipwayError, match="given twice"):
        readdress.change_addresses("node2", (NEW[1], NEW[1]), "node1", dry_run=False)
    with pytest.raises(SlipwayError, match="belongs to node1"):
        readdress.change_addresses("node2", ("10.77.0.1", NEW[1]), "node1", dry_run=False)
    with pytest.raises(TransientError, match="a certificate of node2 for 10.77.0.2, 10.77.1.22, "):
        readdress.change_addresses("node2", NEW, "node1", dry_run=False)
    assert not cluster.stops
