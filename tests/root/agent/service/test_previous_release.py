"""The previous release's ports follow what the members answer."""

import datetime
from concurrent.futures import Future
from ipaddress import ip_interface

import pytest

from agent.cluster import peer_config
from agent.cluster.network import firewall, tunnel
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.paths import SHARED_SECRET
from agent.cluster.previous_release import channels, csync2
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.identity import issue_own_certificate
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import TransientError
from agent.core.operation import Request
from agent.runtime.dispatch import operations
from agent.service.reconcile import previous_release
from tests.places import DATA
from tests.unit.agent.own_node import own_folders, stand_in


class Systemd:
    restarted: list[str] = []

    def bring_up(self, _names):
        channels.MARKER.parent.mkdir(parents=True, exist_ok=True)
        if not channels.MARKER.is_symlink():
            channels.MARKER.symlink_to("unit")

    def is_active(self, _name):
        return False

    def restart(self, name):
        self.restarted.append(name)


def answer(kind):
    future = Future()
    operations.ROLLBACK_SNAPSHOT_MARKER.parent.mkdir(parents=True, exist_ok=True)
    if kind == "can roll back":
        operations.ROLLBACK_SNAPSHOT_MARKER.touch()
    if kind == "offline":
        future.set_exception(TransientError("it does not respond"))
    else:
        future.set_result(("drbd",) if kind == "0.4.0" else operations.list_features(Request()))
    operations.ROLLBACK_SNAPSHOT_MARKER.unlink(missing_ok=True)
    return future


@pytest.fixture
def reconcile(tmp_path, monkeypatch):
    conf = corosync_conf.READER.validate_json((DATA / "cluster/config.json").read_text())
    links = {f"eth{x}": [ip_interface(f"10.77.{x}.1/24")] for x in (0, 1)}
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: conf)
    monkeypatch.setattr(peer_config, "read_local_addresses", lambda: links)
    monkeypatch.setattr(previous_release, "Systemd", Systemd)
    monkeypatch.setattr(Systemd, "restarted", [])

    def run(third):
        answers = {"node1": answer("new"), "node2": answer("new"), "node3": answer(third)}
        for module in (operations, previous_release):
            monkeypatch.setattr(module, "call_in_parallel", lambda *_: answers)
        previous_release.reconcile_previous_release()
        is_open = channels.is_served()
        for port in (2227, 2228, 30865):
            assert (f"accept = 10.77.0.1:{port}" in tunnel.STUNNEL.read_text()) == is_open
            assert (str(port) in firewall.PATH.read_text()) == is_open
            assert f"dport {port} redirect" in tunnel.REDIRECT.read_text()
        assert csync2.SECRET.exists() == is_open
        return is_open

    with own_folders(tmp_path):
        stand_in("systemctl", f'[ "$1" = stop ] || rm -f {channels.MARKER.parent}/$2')
        SHARED_SECRET.write_text("key")
        own = CertificateAuthority.create("lab", datetime.datetime.now(datetime.UTC))
        issue_own_certificate(ClusterStateDir(), own, "node1", ["10.77.0.1"])
        tunnel.configure(["10.77.0.1"], ClusterStateDir())
        peer_config.refresh_peer_config(Systemd())
        yield run


def test_a_new_cluster_never_opens_them(reconcile):
    assert not any(map(reconcile, ("new", "offline", "can roll back")))
    assert tunnel.UNIT not in Systemd.restarted


def test_they_open_for_an_old_member_and_close_when_it_cannot_roll_back(reconcile):
    assert all(map(reconcile, ("0.4.0", "offline", "can roll back", "0.4.0", "can roll back")))
    assert not any(map(reconcile, ("new", "offline")))
    assert Systemd.restarted.count(tunnel.UNIT) == 2
