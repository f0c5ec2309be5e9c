"""What a member sees of its cluster through the programs of Corosync and Pacemaker."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.cluster import local_daemons, view
from agent.cluster.pacemaker import corosync_conf, crm_mon, knet, restart, sbd
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import TransientError
from agent.node.systemd import Systemd
from tests.places import DATA
from tests.unit.agent.cluster import pcsd
from tests.unit.agent.fake_services import FakeUnit, Machine
from tests.unit.agent.own_node import install, own_folders


@pytest.fixture
def node(tmp_path: Path) -> Iterator[pcsd.Pcsd]:
    """node1 of three members, of which node3 is off."""
    addresses = {f"node{number}": (f"10.77.0.{number}",) for number in (1, 2, 3)}
    server = pcsd.Pcsd(tmp_path / "pcsd", **addresses)
    (tmp_path / "node").mkdir()
    with own_folders(tmp_path / "node"), pcsd.serving(server):
        install("cibadmin", "corosync-cmapctl", "corosync-quorumtool", "crm_mon")
        Path("/etc/slipway").mkdir(exist_ok=True)
        seen = (DATA / "cluster/crm_mon.xml").read_text()
        Path("/etc/slipway/crm_mon.xml").write_text(seen)
        yield server


def test_who_takes_part(node: pcsd.Pcsd, tmp_path: Path) -> None:
    seen = view.read_members("node1", Pcsd(tmp_path / "pcsd"))
    assert (seen.quorate, seen.leading, seen.device) == (True, True, "")
    assert seen.online == {"node1", "node2"} and seen.offline(but="node1") == ("node3",)
    assert not seen.device_votes
    node.device = "192.0.2.9"
    seen = view.read_members("node1", Pcsd(tmp_path / "pcsd"))
    assert (seen.device, seen.device_votes) == ("192.0.2.9", True)
    Path("/etc/corosync/minority").touch()
    seen = view.read_members("node1", Pcsd(tmp_path / "pcsd"))
    assert (seen.quorate, seen.device_votes) == (False, False)


def test_a_node_takes_part_once_it_is_online_with_quorum(
    node: pcsd.Pcsd, monkeypatch: pytest.MonkeyPatch
) -> None:
    configured = corosync_conf.READER.validate_json((DATA / "cluster/config.json").read_text())
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: configured)
    assert local_daemons.is_online("node1") and not local_daemons.is_online("node3")
    Path("/etc/corosync/minority").touch()
    assert not local_daemons.is_online("node1")
    Path("/etc/corosync/minority").unlink()
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: None)
    assert not local_daemons.is_online("node1")


def test_a_node_starts_only_when_all_members_know_it(node: pcsd.Pcsd, machine: Machine) -> None:
    machine.systemd.fakes = {name: FakeUnit() for name in local_daemons.UNITS}
    systemd = Systemd(lambda: machine.bus)
    assert not local_daemons.is_known_to_members(systemd)
    corosync_conf.PATH.write_text("totem {}")
    assert local_daemons.is_known_to_members(systemd)
    machine.systemd.fakes["pacemaker.service"].enabled = "disabled"
    assert not local_daemons.is_known_to_members(systemd)


def test_all_members_are_waited_for(node: pcsd.Pcsd, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(restart, "START_SECONDS", 0)
    with pytest.raises(TransientError, match="all members to be online again"):
        restart.wait_until_online()
    file = Path("/etc/slipway/crm_mon.xml")
    file.write_text(file.read_text().replace('online="false"', 'online="true"'))
    restart.wait_until_online()


def test_links_that_are_down(node: pcsd.Pcsd) -> None:
    assert knet.read_failed_links() == {2: (1,)}


def test_without_the_clusters_software(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        assert crm_mon.read_pacemaker() is None and knet.read_failed_links() == {}
        assert not view.has_quorum() and not view.is_device_voting()
        assert sbd.read_fencing_timeout(ClusterSnapshot()) == 0


def test_how_a_node_is_fenced(node: pcsd.Pcsd, machine: Machine) -> None:
    machine.systemd.fakes = {sbd.UNIT: FakeUnit("active")}
    systemd = Systemd(lambda: machine.bus)
    sbd.SETTINGS.write_text('# SBD_WATCHDOG_TIMEOUT=5\nSBD_WATCHDOG_TIMEOUT="10"\n')
    assert sbd.read_sbd_state(ClusterSnapshot(), systemd) == sbd.SbdState(True, True, 10, 30)
    machine.systemd.fakes = {sbd.UNIT: FakeUnit("inactive", enabled="disabled")}
    sbd.SETTINGS.unlink()
    assert sbd.read_sbd_state(ClusterSnapshot(), systemd) == sbd.SbdState(False, False, 0, 30)
