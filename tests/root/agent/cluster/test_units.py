"""What a member writes for its units and has systemd start anew, and when it does not."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import ip_interface
from pathlib import Path

import pytest

from agent.cluster import local_daemons, peer_config, transport, units
from agent.cluster.clock import peers
from agent.cluster.network import firewall, hosts, libvirt, tunnel
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.corosync_conf import READER
from agent.cluster.paths import SHARED_SECRET
from agent.cluster.previous_release import csync2
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import wait
from agent.core.errors import TransientError
from agent.core.template import TEMPLATES
from agent.node.systemd import Unit
from tests.places import DATA
from tests.previous_channels import serving_previous_release
from tests.unit.agent.own_node import install, own_folders, stand_in
from tests.unit.fake_time import FakeTime

UNITS = TEMPLATES / "package/usr/lib/systemd/system"
RAN = Path("/var/tmp/ran")


class Systemd:
    """active: the units that run; asked: what it was to do."""

    def __init__(self, *active: str) -> None:
        self.active, self.asked = active, []

    def units(self, names: Sequence[str]) -> list[Unit]:
        return [Unit(x, "", "active" if self.is_active(x) else "failed", "", False) for x in names]

    def is_active(self, name: str) -> bool:
        return name in self.active

    def enabled(self, name: str) -> bool:
        return name in self.active

    def missing(self, names: Sequence[str]) -> tuple[str, ...]:
        return tuple(name for name in names if name not in self.active)

    def restart(self, name: str) -> None:
        self.asked.append(f"restart {name}")

    def bring_up(self, names: Sequence[str]) -> None:
        self.asked.append(" ".join(["start", *names]))

    def prove(self, names: Sequence[str]) -> None:
        self.asked.append(" ".join(["prove", *names]))


@pytest.fixture(autouse=True)
def node(tmp_path: Path) -> Iterator[None]:
    with own_folders(tmp_path):
        RAN.touch()
        for name in ("csync2", "systemctl", "virt-admin"):
            stand_in(name, f'echo $CSYNC2_SYSTEM_DIR {name} "$@" >>{RAN}')
        yield


def test_the_units_of_a_member_are_in_the_package() -> None:
    own = (*units.SERVICES, *units.PCSD_SOCKETS)
    assert all(name and list(UNITS.glob(f"{name}*")) for name in own)


def test_names_copies_and_firewall_follow_the_members(monkeypatch: pytest.MonkeyPatch) -> None:
    made, systemd = READER.validate_json((DATA / "cluster/config.json").read_text()), Systemd()
    addresses = {"eth0": [ip_interface("10.77.0.1/24")]}
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: made)
    monkeypatch.setattr(peer_config, "read_local_addresses", lambda: addresses)
    with pytest.raises(TransientError, match="addresses in the cluster: 10.77.0.1, 10.77.1.1"):
        peer_config.refresh_peer_config(systemd)
    addresses["eth1"] = [ip_interface("10.77.1.1/24")]
    for _ in range(2):
        peer_config.refresh_peer_config(systemd)
    assert systemd.asked == [f"restart {firewall.UNIT}", f"restart {peers.UNIT}"]
    assert f"ConditionPathExists={peers.SOURCES}\n" in (UNITS / peers.UNIT).read_text()
    sources = [line.split()[1] for line in peers.SOURCES.read_text().splitlines()[1:]]
    assert sources == ["10.77.0.2", "10.77.0.3"]
    assert "udp dport 123 snat to 10.77.0.1" in firewall.PATH.read_text()
    assert f"nft -f {firewall.PATH}\n" in (UNITS / firewall.UNIT).read_text()
    assert "10.77.0.0/23" in firewall.PATH.read_text()
    assert "snat to 10.77.1.1" in firewall.PATH.read_text()
    assert "10.77.0.3 node3\n" in hosts.PATH.read_text()
    assert not csync2.FOLDER.exists() and "30865" not in firewall.PATH.read_text()


def test_csync2_has_its_files_only_while_the_previous_release_is_served() -> None:
    SHARED_SECRET.write_text("Corosync's")
    with serving_previous_release():
        csync2.configure(["node1", "node2"], "node1")
    assert f"={csync2.RECEIVING}\n" in (UNITS / "csync2@.service.d/slipway.conf").read_text()
    sending, receiving = (
        (x / "csync2.cfg").read_text() for x in (csync2.SENDING, csync2.RECEIVING)
    )
    assert "node1.tunnel" in sending and "node2.tunnel" not in sending
    assert "node2.tunnel" in receiving
    key = csync2.SECRET.read_text()
    assert "Corosync" not in key and csync2.SECRET.stat().st_mode & 0o777 == 0o600
    SHARED_SECRET.write_text("renewed")
    with serving_previous_release():
        csync2.configure(["node1", "node2"], "node1")
    assert csync2.SECRET.read_text() != key
    csync2.configure(["node1", "node2"], "node1")
    assert not csync2.FOLDER.exists()


def test_copies_are_sent_whatever_csync2_remembers() -> None:
    with pytest.raises(TransientError, match="not open yet"):
        csync2.send_files("node1", [Path("/a")], ["node2"])
    with serving_previous_release():
        csync2.send_files("node1", [Path("/a")], ["node2", "node3"])
    common = f"{csync2.SENDING} csync2 -N node1.tunnel -B"
    assert RAN.read_text() == f"{common} -F -m /a\n{common} -P node2,node3 -u /a\n"


@pytest.mark.parametrize(
    ("active", "asked", "ran"),
    [
        ((), [], ""),
        (
            ("libvirtd.service", "libvirtd-tls.socket"),
            [],
            "virt-admin server-update-tls libvirtd\n",
        ),
        (
            ("libvirtd.service",),
            ["restart libvirtd.service", "prove libvirtd.service libvirtd-tls.socket"],
            "",
        ),
    ],
)
def test_libvirt_is_restarted_only_to_get_its_socket(active, asked: list[str], ran: str) -> None:
    systemd = Systemd(*active)
    libvirt.reload_certificates(systemd)
    assert (systemd.asked, RAN.read_text()) == (asked, ran)


@pytest.mark.parametrize("runs", [False, True])
def test_libvirt_listens_no_more(runs: bool) -> None:
    systemd = Systemd(*[libvirt.SERVICE] * runs)
    libvirt.link_certificates(ClusterStateDir())
    libvirt.stop_listening(systemd)
    assert not any(link.is_symlink() for link in libvirt.certificate_symlinks(ClusterStateDir()))
    assert RAN.read_text() == "systemctl stop libvirtd-tls.socket\n"
    assert systemd.asked == ["restart libvirtd.service", "prove libvirtd.service"] * runs


def test_the_tunnel_starts_anew_with_other_addresses_and_pcsds_token_stays() -> None:
    install("pcs")
    tokens, asked = set(), []
    for address in ("192.0.2.1", "192.0.2.1", "192.0.2.9"):
        systemd = Systemd()
        tokens.add(transport.start_tunnel_and_pcsd(ClusterStateDir(), [address], systemd))
        asked.append(systemd.asked)
    start = [f"{verb} {' '.join(units.TRANSPORT)}" for verb in ("start", "prove")]
    anew = [f"restart {tunnel.UNIT}", *start]
    assert asked == [anew, start, anew]
    assert len(tokens) == 1 and tokens == set(
        Path("/etc/slipway/accepted-tokens").read_text().split()
    )
    assert (libvirt.PLACE / "CA/cacert.pem").is_symlink()


@pytest.mark.parametrize(
    ("enabled", "ran"),
    [
        ((units.PCSD,), "systemctl disable --now pcsd.service\n"),
        ((units.PCSD, *units.PCSD_SOCKETS), ""),
        ((), ""),
    ],
)
def test_pcsd_is_disabled_only_when_the_sockets_replace_it(enabled, ran) -> None:
    systemd = Systemd(*enabled)
    units.start_transport_units(systemd)
    assert RAN.read_text() == ran
    assert systemd.asked[0] == f"start {' '.join(units.TRANSPORT)}"


def test_a_node_that_is_started_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    systemd = Systemd()
    monkeypatch.setattr(wait, "time", FakeTime())
    monkeypatch.setattr(local_daemons, "is_online", lambda _: False)
    with pytest.raises(TransientError, match="waiting for node1 to be online"):
        local_daemons.start_and_wait("node1", systemd)
    assert systemd.asked == ["start corosync.service pacemaker.service"]


def test_members_of_every_version_make_the_same_key_for_csync2() -> None:
    assert (
        csync2.derive_key(b"key")
        == "e58c7fa782c400f000937a8e9f46c67082339e02790fc0971b73a7cc6ba622aa"
    )
