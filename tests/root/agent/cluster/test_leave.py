"""A member that leaves: when the others can do without it, who lets it go, and what stays on it."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.cluster import leave, package_holds, remove_node, status, units
from agent.cluster.network import hosts, libvirt
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.corosync_conf import READER
from agent.cluster.pacemaker.crm_mon import parse_status
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.pacemaker.sbd import SbdState
from agent.cluster.previous_release import channels
from agent.cluster.trust.records import TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import wait
from agent.core.errors import OperatorRequiredError, SlipwayError, TransientError
from agent.core.process import run
from tests.places import DATA
from tests.unit.agent.cluster import pcsd
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import ACTIVE, install, own_folders, own_network
from tests.unit.fake_time import FakeTime

SIGNERS = TrustRecords({"signer-node1": "yes", "signer-node2": "yes"})


def state(*online: bool, device: str = "none") -> status.ClusterState:
    """A cluster of node1, node2 …, as the first sees it."""
    made = READER.validate_json((DATA / "cluster/config.json").read_text())
    view = parse_status((DATA / "cluster/crm_mon.xml").read_text())
    found = status.build_cluster_state(made, view, SbdState(True, True, 10, 30), None, "node1")
    members = tuple(
        found.members[0].model_copy(
            update={"name": f"node{number}", "state": "online" if there else "offline"}
        )
        for number, there in enumerate(online, 1)
    )
    votes = {"device": device, "device_votes": True, "quorate": True}
    return found.model_copy(
        update={"members": members, "quorum": found.quorum.model_copy(update=votes)}
    )


@pytest.mark.parametrize(
    "cluster",
    [state(True), state(True, True), state(True, True, True), state(True, True, True, True, False)],
)
def test_the_others_can_do_without_it(cluster: status.ClusterState) -> None:
    leave.check_can_leave("node1", cluster, SIGNERS)


@pytest.mark.parametrize(
    ("cluster", "said"),
    [
        (state(True, True, False), "no quorum without node1; offline: node3"),
        (state(True, True, False, False), "offline: node3, node4"),
        (state(True, True, device="ffsplit"), "slipway cluster qdevice remove"),
    ],
)
def test_the_others_would_lose_quorum(cluster: status.ClusterState, said: str) -> None:
    with pytest.raises(OperatorRequiredError) as raised:
        leave.check_can_leave("node1", cluster, SIGNERS)
    assert said in str(raised.value)


def test_the_authority_does_not_leave_with_its_last_signer() -> None:
    with pytest.raises(TransientError, match="only member with the cluster CA's key"):
        leave.check_can_leave("node1", state(True, True), TrustRecords({"signer-node1": "yes"}))


def test_one_alone_removes_those_that_leave() -> None:
    turns = {
        leave.choose_removing_member(["node1", "node2", "node3"], going)
        for going in (["node1"], [])
    }
    assert turns == {"node2", "node1"}
    assert leave.choose_removing_member(["node1"], ["node1"]) == ""


def test_a_member_lets_another_go_with_its_guests(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Also where it was interrupted between pcs and the records."""
    cluster, shared = state(True, True, True), Memory()
    view = parse_status((DATA / "cluster/crm_mon.xml").read_text())
    digest = "0" * 64
    shared.kept = {
        "parting-node2": "yes",
        "issued-ab": "node2:2000000000",
        "signer-node1": "yes",
        "guest-vm-web__3": f"node2:{digest}",
        "guest-vm-db__1": f"node1:{digest}",
    }
    members = {each.name: each.addresses for each in cluster.members}
    server = pcsd.Pcsd(tmp_path / "pcsd", **members)
    monkeypatch.setattr(leave, "read_cluster", lambda *_: (cluster, view))
    monkeypatch.setattr(leave.crm_mon, "read_pacemaker", lambda: view)
    monkeypatch.setattr(remove_node, "Cib", lambda: shared)
    monkeypatch.setattr(remove_node, "Pcsd", lambda: Pcsd(tmp_path / "pcsd"))
    (tmp_path / "node").mkdir()
    with own_folders(tmp_path / "node"), pcsd.serving(server):
        install("pcs")
        assert leave.remove_leaving_members("node1", shared)
        assert "node2" not in server.members
        assert [each.serial for each in TrustRecords(shared.texts()).revocations()] == [0xAB]
        assert {"guest-vm-db__1", "rotation"} <= shared.kept.keys()
        assert not {"guest-vm-web__3", "parting-node2"} & shared.kept.keys()
        assert not leave.remove_leaving_members("node1", shared)
        shared.kept |= {"parting-node2": "yes", "issued-cd": "node2:2000000000"}
        cluster = state(True)
        assert leave.remove_leaving_members("node1", shared)
        assert len(TrustRecords(shared.texts()).revocations()) == 2


def test_what_it_had_of_the_cluster_is_gone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    closed: list[object] = []
    monkeypatch.setattr(libvirt, "stop_listening", closed.append)
    monkeypatch.setattr(package_holds, "release_packages", lambda: closed.append("packages"))
    with own_folders(tmp_path), own_network():
        install("systemctl")
        folder = ClusterStateDir()
        for path in (*folder.of_cluster(), folder.member):
            folder.write(path, "node1")
        hosts.update_hosts_file({"node1": ["192.0.2.1"], "node2": ["192.0.2.2"]}, "node1")
        corosync_conf.PATH.write_text("a cluster")
        with pytest.raises(SlipwayError, match="is a member of a cluster"):
            leave.become_standalone(folder)
        corosync_conf.PATH.unlink()
        ACTIVE.mkdir()
        for unit in (*units.SERVICES, *units.TRANSPORT, *units.ON_DEMAND, *channels.UNITS):
            (ACTIVE / unit).touch()
        (ACTIVE / "other.service").touch()
        run(["nft", "add table inet slipway_tunnel; add table inet other"])
        for _ in range(2):
            leave.become_standalone(folder)
        assert [path.name for path in folder.root.iterdir()] == [folder.left.name]
        assert "node2" not in hosts.PATH.read_text()
        assert [path.name for path in ACTIVE.iterdir()] == ["other.service"]
        assert run(["nft", "list", "tables"]).stdout == "table inet other\n"
    assert len(closed) == 4 and closed[1::2] == ["packages"] * 2


def test_the_last_member_ends_the_cluster_and_others_wait_to_be_let_go(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    shared, destroyed, time = Memory(), [], FakeTime()
    monkeypatch.setattr(wait, "time", time)
    monkeypatch.setattr(leave.pcs, "destroy_local_cluster", lambda: destroyed.append(True))
    monkeypatch.setattr(leave.local_daemons, "is_cluster_configured", lambda: len(time.slept) < 3)
    monkeypatch.setattr(leave, "read_cluster", lambda *_: (state(True), None))
    leave.request_removal("node1", shared)
    assert (destroyed, shared.texts()) == ([True], {})
    monkeypatch.setattr(leave, "read_cluster", lambda *_: (state(True, True), None))
    leave.request_removal("node1", shared)
    assert (destroyed, list(shared.texts()), len(time.slept)) == ([True], ["parting-node1"], 3)


def test_a_minority_lets_nobody_go() -> None:
    cluster = state(True)
    cut_off = cluster.quorum.model_copy(update={"quorate": False})
    with pytest.raises(OperatorRequiredError, match="no quorum here"):
        leave.check_can_leave("node1", cluster.model_copy(update={"quorum": cut_off}), SIGNERS)


def test_a_device_counts_while_it_votes() -> None:
    cluster = state(True, True, False, device="ffsplit")
    leave.check_can_leave("node1", cluster, SIGNERS)
    silent = cluster.quorum.model_copy(update={"device_votes": False})
    with pytest.raises(OperatorRequiredError, match="no quorum without node1"):
        leave.check_can_leave("node1", cluster.model_copy(update={"quorum": silent}), SIGNERS)


def test_nobody_is_let_go_whom_the_others_need(monkeypatch: pytest.MonkeyPatch) -> None:
    shared, view = Memory(), parse_status((DATA / "cluster/crm_mon.xml").read_text())
    shared.replace("parting-node2", "yes")
    monkeypatch.setattr(leave, "read_cluster", lambda *_: (state(True, True, False), view))
    monkeypatch.setattr(leave.crm_mon, "read_pacemaker", lambda: view)
    assert leave.remove_leaving_members("node3", shared) is False
    with pytest.raises(OperatorRequiredError, match="no quorum without node2"):
        leave.remove_leaving_members("node1", shared)
