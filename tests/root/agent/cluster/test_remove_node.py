"""Who may be removed from a cluster, and from where."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from agent.cluster import removal_cleanup, remove_node, status
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.corosync_conf import READER
from agent.cluster.pacemaker.crm_mon import parse_status
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.pacemaker.sbd import SbdState
from agent.cluster.trust.records import TrustRecords
from agent.core.errors import CommandFailed, SlipwayError
from tests.places import DATA
from tests.root.agent.cluster.daemons import install_pcs_of_member
from tests.unit.agent.cluster import pcsd
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import install, own_folders, stand_in

NOTHING = TrustRecords({})
RECORDED = DATA / "cluster"


@pytest.fixture
def state() -> status.ClusterState:
    made = READER.validate_json((RECORDED / "config.json").read_text())
    view = parse_status((RECORDED / "crm_mon.xml").read_text())
    return status.build_cluster_state(made, view, SbdState(True, True, 10, 30), None, "node1")


@pytest.fixture
def shared(monkeypatch):
    records = Memory()
    monkeypatch.setattr(remove_node, "Cib", lambda: records)
    return records


@pytest.fixture
def server(state, shared, tmp_path, monkeypatch):
    members = pcsd.Pcsd(tmp_path / "pcsd", **{each.name: each.addresses for each in state.members})
    monkeypatch.setattr(remove_node, "Pcsd", lambda: Pcsd(tmp_path / "pcsd"))
    (tmp_path / "node").mkdir()
    with pcsd.serving(members):
        yield members


@pytest.mark.parametrize("node", ["node2", "node3"])
def test_online_or_not(state: status.ClusterState, node: str) -> None:
    remove_node.check_removal(node, state, NOTHING)


@pytest.mark.parametrize(("node", "said"), [("node9", "not a member"), ("node1", "itself")])
def test_who_cannot_be_removed(state: status.ClusterState, node: str, said: str) -> None:
    with pytest.raises(SlipwayError, match=said):
        remove_node.check_removal(node, state, NOTHING)


def test_not_without_quorum(state: status.ClusterState) -> None:
    minority = state.model_copy(
        update={"quorum": state.quorum.model_copy(update={"quorate": False})}
    )
    with pytest.raises(SlipwayError, match="no quorum"):
        remove_node.check_removal("node3", minority, NOTHING)


def test_not_while_it_is_fenced(state: status.ClusterState) -> None:
    last = state.members[2].model_copy(update={"state": "to be fenced"})
    fencing = state.model_copy(update={"members": (*state.members[:2], last)})
    with pytest.raises(SlipwayError, match="being fenced") as raised:
        remove_node.check_removal("node3", fencing, NOTHING)
    assert "slipway cluster remove node3 --off" in str(raised.value)
    remove_node.check_removal("node3", fencing, NOTHING, off=True)


def test_one_that_was_removed_by_half(state: status.ClusterState) -> None:
    remove_node.check_removal("node9", state, TrustRecords({"issued-ab": "node9:2000000000"}))


def test_it_is_revoked_while_another_member_is_off_which_catches_up_later(
    state, shared, server, tmp_path
):
    shared.replace("issued-ab", "node2:2000000000")
    with own_folders(tmp_path / "node"):
        install_pcs_of_member()
        off = Path("/etc/slipway/member-is-off")
        off.parent.mkdir(exist_ok=True)
        off.touch()
        remove_node.remove_member("node2", state)
        assert [each.serial for each in TrustRecords(shared.texts()).revocations()] == [0xAB]
        assert TrustRecords(shared.texts()).rotation() == 1
        with pytest.raises(CommandFailed, match="status 1"):
            removal_cleanup.readmit_offline_members(shared)
        assert "rotation-corosync" in shared.texts()
        off.unlink()
        removal_cleanup.readmit_offline_members(shared)
        made = {path.name for path in corosync_conf.PATH.parent.iterdir()}
        assert {"authkey", "sync", "started"} <= made
    assert "rotation-corosync" not in shared.texts()


def test_it_is_revoked_even_if_pcs_cannot_remove_it(state, shared, tmp_path, monkeypatch):
    shared.replace("issued-ab", "node2:2000000000")
    monkeypatch.setattr(remove_node, "Pcsd", lambda: Pcsd(tmp_path / "nobody"))
    with pytest.raises(SlipwayError, match="pcsd does not answer"):
        remove_node.remove_member("node2", state)
    assert [each.serial for each in TrustRecords(shared.texts()).revocations()] == [0xAB]


@pytest.mark.parametrize("node", ["node2", "node3"])
def test_nothing_that_a_removed_member_knew_opens_anything(state, shared, server, node, tmp_path):
    other = "node3" if node == "node2" else "node2"
    texts = {
        "issued-ab": f"{node}:2000000000",
        "issued-cd": f"{other}:2000000000",
        "used-0123456789abcdef": f"{node}:{'0' * 64}:2000000000:new",
        "token-0123456789abcdef": f"0123456789abcdef:{'0' * 64}:2000000000:*:new",
        "token-1123456789abcdef": f"1123456789abcdef:{'0' * 64}:2000000000:{node}:new",
        "token-2123456789abcdef": f"2123456789abcdef:{'0' * 64}:2000000000:{other}:new",
        **{f"{kind}-{each}": "" for kind in ("signer", "copies", "ssh") for each in (node, other)},
        "rotation": "4",
    }
    for name, text in texts.items():
        shared.replace(name, text)
    with own_folders(tmp_path / "node"):
        install_pcs_of_member()
        remove_node.remove_member(node, state)
        # pcs skips a member whose pcsd starts too slowly, so the configuration is sent again.
        assert {"authkey", "sync"} <= {path.name for path in corosync_conf.PATH.parent.iterdir()}
    assert node not in server.members and node not in server.tokens
    assert set(server.members) == {"node1", other}
    known = TrustRecords(shared.texts())
    assert [each.serial for each in known.revocations()] == [0xAB]
    assert [each.node for each in known.certificates()] == [other]
    assert [each.node for each in known.tokens().values()] == [other] and not known.enrolments()
    left = {name for name in shared.texts() if name.startswith(("signer", "copies", "ssh"))}
    assert left == {f"signer-{other}", f"copies-{other}", f"ssh-{other}"}
    assert known.rotation() == 5 and "add-lock" not in shared.texts()


def test_a_key_that_cannot_be_changed_now_does_not_stop_the_removal(
    state, shared, server, tmp_path
):
    server.tokens["node2"] = "old"
    # This node has no corosync.conf to read.
    with own_folders(tmp_path / "node"):
        install("pcs")
        remove_node.remove_member("node2", state)
    assert "node2" not in server.tokens and "rotation-corosync" in shared.texts()


def test_one_that_was_removed_by_half_is_removed_whole(state, shared, server, monkeypatch):
    shared.replace("issued-ab", "node9:2000000000")
    server.tokens["node9"] = "old"
    monkeypatch.setattr(removal_cleanup.pcs, "distribute_corosync_conf", lambda: None)
    monkeypatch.setattr(removal_cleanup.pcs, "renew_corosync_key", lambda: None)
    remove_node.remove_member("node9", state)
    assert set(server.tokens) == {"node1", "node2", "node3"}
    assert TrustRecords(shared.texts()).certificates() == ()


def test_a_node_that_is_certainly_off_is_removed_whatever_pacemaker_says_to_that(
    state, server, tmp_path, monkeypatch
):
    monkeypatch.setattr(removal_cleanup.pcs, "distribute_corosync_conf", lambda: None)
    monkeypatch.setattr(removal_cleanup.pcs, "renew_corosync_key", lambda: None)
    with own_folders(tmp_path / "node"):
        stand_in("pcs", 'echo "$@" >/var/tmp/ran; false')
        remove_node.remove_member("node3", state, off=True)
        assert Path("/var/tmp/ran").read_text() == "stonith confirm node3 --force\n"
    assert "node3" not in server.members


@pytest.mark.parametrize(
    "own, others, expected",
    [
        ("abcx", ("abcx", "abc"), "abc"),
        ("abcxy", ("abc", "abcx"), "abc"),
        ("abcx", ("", "abcxy"), "abcx"),
    ],
)
def test_the_controller_takes_the_newest_member_list(tmp_path, monkeypatch, own, others, expected):
    def parse(names):
        nodes = [{"name": chr(each), "nodeid": each, "addrs": []} for each in names]
        return json.dumps({"cluster_name": "lab", "nodes": nodes})

    shared = Memory()
    shared.replace("rotation-corosync", "yes")
    for name in "abc":
        shared.replace(f"issued-{name}", f"{name}:2000000000")
    monkeypatch.setattr(corosync_conf, "_ask_pcs", parse)
    monkeypatch.setattr(
        removal_cleanup.pcs, "fetch_corosync_conf", dict(zip("bc", others, strict=True)).get
    )
    with own_folders(tmp_path):
        corosync_conf.PATH.write_text(own)
        removal_cleanup.catch_up_with_removals(shared, "a", "abc")
        assert corosync_conf.PATH.read_text() == expected
