"""Changes of NICs and DNS settings keep the files that the user has edited."""

import os

import pytest

from agent.guest_model.lxc import query
from agent.node import hypervisor
from tests.root.agent.guests.container.real_node import (
    DISKS,
    container,
    make_name,
    omit_host_features,
    real_node,
)

WEB = make_name("files")
CREATE = f"create {WEB} --template tiny --disk 64M"
ETC = DISKS / f"container-{WEB}/etc"
INTERFACES, RESOLVER = ETC / "network/interfaces", ETC / "resolv.conf"
NETWORKD = ETC / "systemd/network/05-slipway.network"


@pytest.fixture(autouse=True)
def node(tmp_path_factory, monkeypatch):
    omit_host_features(monkeypatch)
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    monkeypatch.setattr(query, "list_name_servers", lambda: ("192.0.2.53",))
    with real_node(tmp_path_factory.mktemp("node"), tmp_path_factory.mktemp("nas")):
        yield


@pytest.mark.parametrize("release", ["current", "0.4.0"])
def test_edited_files_are_kept_and_the_others_follow(release, capsys):
    container(f"{CREATE} --ip 192.0.2.10/24")
    if release == "0.4.0":
        (ETC / ".slipway-files").unlink()
    own = INTERFACES.read_text() + "    up ip route add 198.51.100.0/24 dev eth0\n"
    INTERFACES.write_text(own)
    RESOLVER.write_text("nameserver 192.0.2.99\n")
    for address in ("192.0.2.11/24", "192.0.2.12/24"):
        container(f"nic set {WEB} net0 --ip {address}")
        said = capsys.readouterr().err
        assert "/etc/network/interfaces was changed" in said and "resolv.conf" not in said
        assert INTERFACES.read_text() == own and address in NETWORKD.read_text()
    container(f"set {WEB} --nameserver 192.0.2.54")
    assert RESOLVER.read_text() == "nameserver 192.0.2.99\n"
    (ETC / "network/interfaces.slipway-new").rename(INTERFACES)
    container(f"nic add {WEB}")
    assert "eth1" in INTERFACES.read_text() and "192.0.2.12/24" in INTERFACES.read_text()


def test_files_from_a_node_with_other_dns_servers_do_not_count_as_edited(monkeypatch):
    container(f"{CREATE} --ip 192.0.2.10/24")
    monkeypatch.setattr(query, "list_name_servers", lambda: ("192.0.2.54",))
    container(f"nic set {WEB} net0 --ip 192.0.2.11/24")
    assert "192.0.2.11/24" in NETWORKD.read_text() and "192.0.2.54" in RESOLVER.read_text()


def test_the_first_dns_settings_replace_those_of_dhcp_and_a_pipe_blocks_nothing():
    container(CREATE)
    RESOLVER.write_text("nameserver 192.0.2.1\n")
    (ETC / ".slipway-files").unlink()
    os.mkfifo(ETC / ".slipway-files")
    container(f"set {WEB} --nameserver 192.0.2.54")
    assert RESOLVER.read_text() == "nameserver 192.0.2.54\n"


def test_an_unmanaged_container_and_its_clone_get_no_network_files():
    container(f"{CREATE} --no-network-files --ip 192.0.2.10/24")
    container(f"nic add {WEB}")
    container(f"set {WEB} --nameserver 192.0.2.54")
    container(f"clone {WEB} copy")
    for folder in (ETC, DISKS / "container-copy/etc"):
        assert {path.name for path in folder.iterdir()} == {"hostname", "machine-id", "shadow"}
    container(f"set {WEB} --network-files")
    assert "eth1" in INTERFACES.read_text()
