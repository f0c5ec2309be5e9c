"""The commands that define guest networks, and the checks that guests keep their networks."""

from __future__ import annotations

import json
import shlex
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.__main__ import main
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.network.guest_networks import operations, section
from agent.network.guest_networks.links import Link
from agent.network.guest_networks.model import GuestNetwork
from agent.network.guest_networks.needs import NodeNetworks, check_network_needs, list_network_needs
from agent.network.guest_networks.usage import Connection, check_networks_kept
from tests.unit.agent.own_node import own_folders

CONTAINER = "lxc.net.0.type = veth\nlxc.net.0.link = lab\n"
VM = """<domain type='qemu'><name>web</name><devices>
<interface type='bridge'><source bridge='lab'/></interface>
<interface type='bridge'><source bridge='vmbr1'/><vlan><tag id='20'/></vlan></interface>
<interface type='bridge'><source network='default' bridge='virbr0'/></interface>
<interface type='user'/></devices></domain>"""
LAB = GuestNetwork(nat="10.10.0.1/24")


def limited(network, *nodes):
    return network.model_copy(update={"nodes": nodes})


@pytest.fixture
def network(tmp_path, monkeypatch, capsys):
    """Run `slipway network` on a node with the network lab, and return the status and output."""
    monkeypatch.setattr(section, "apply_networks", lambda _read, _node: [])
    monkeypatch.setattr(operations, "read_links", lambda: {"vmbr0": Link("bridge"), "eno1": Link()})

    def call(line):
        status = main(["network", *shlex.split(line)])
        return status, "".join(capsys.readouterr())

    with own_folders(tmp_path):
        assert call("create lab --nat 10.10.0.1/24")[0] == 0
        assert call("forward add lab 8080 10.10.0.10:80")[0] == 0
        yield call


def test_networks_are_added_changed_and_removed(network):
    for line in (
        "create dmz --vlan 20 --nodes node1,node2",
        "set dmz --vlan 30",
        "reservation add lab 52:54:00:AB:34:56 10.10.0.10",
        "forward add lab 8080 10.10.0.10:53 --protocol udp",
        "forward remove lab 8080",
    ):
        assert network(line)[0] == 0, line
    assert [" ".join(line.split()) for line in network("list")[1].splitlines()] == [
        "dmz VLAN 30 on vmbr0 node1, node2",
        "lab NAT 10.10.0.1/24, DHCP all nodes",
        "forwards 8080/udp to 10.10.0.10:53",
        "reserves 10.10.0.10 for 52:54:00:ab:34:56",
    ]
    assert "vlan = 30" in network("delete dmz --dry-run")[1]
    for line in ("set dmz --nodes ''", "reservation remove lab 52:54:00:ab:34:56", "delete lab"):
        assert network(line)[0] == 0, line
    listed = json.loads(network("list --json")[1])["networks"]
    assert listed.keys() == {"dmz"} and listed["dmz"]["nodes"] == []


def test_bad_input_changes_nothing(network):
    before = network("list")
    for line, reason in {
        "create lab --vlan 20": "already exists",
        "create 'a\" drop' --vlan 20": "a network's name",
        "create vmbr0 --vlan 20": "reserved",
        "create eno1 --vlan 20": "another interface",
        "create dmz --vlan 4095": "4094",
        "create dmz --vlan 20 --bridge vmbr9": "no bridge vmbr9",
        "create dmz --vlan 20 --bridge lab": "not a guest network",
        "create dmz --vlan 20 --no-dhcp": "only a NAT network",
        "create test --nat 10.11.0.0/24": "gateway's address",
        "create test --nat 10.11.0.1": "gateway's address",
        "create test --nat 127.0.0.1/24": "cannot use",
        "create test --nat fd00::1/64": "IPv4",
        "create test --nat 10.10.0.129/25": "overlap",
        "set lab --vlan 20": "either vlan or nat",
        "set lab --nat 10.11.0.1/24": "10.10.0.10 is not an address for a guest",
        "set absent --vlan 20": "no guest network",
        "forward add lab 22 10.10.0.10:22": "own services",
        "forward add lab 5406 10.10.0.10:22 --protocol udp": "own services",
        "forward add lab 8080 10.10.0.11:80": "only once",
        "forward add lab 81 10.10.0.1:80": "not an address for a guest",
        "forward add lab 81 '10.10.0.9:80 accept'": "address and port",
        "forward add lab 81 10.10.0.999:80": "999",
        "forward remove lab 81": "does not forward",
        "reservation add lab 52:54 10.10.0.9": "MAC address",
        "reservation remove lab 52:54:00:12:34:56": "no reservation",
    }.items():
        status, output = network(line)
        assert status == 1 and reason in output, (line, output)
    assert network("list") == before


@pytest.mark.parametrize(
    "path, text", [("/var/lib/lxc/web/config", CONTAINER), ("/etc/libvirt/qemu/web.xml", VM)]
)
def test_a_stopped_guest_keeps_its_network(network, path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)
    for line in ("delete lab", "set lab --nodes node2"):
        status, output = network(line)
        assert status == 1 and "in use by" in output and "web on node1" in output
    assert network("set lab --nodes node1")[0] == 0


def test_a_subnet_cannot_hide_a_member_behind_a_router(monkeypatch):
    member = SimpleNamespace(name="node2", addresses=("2001:db8::2", "10.10.0.7"))
    cluster = SimpleNamespace(nodes=[member])
    monkeypatch.setattr(section.corosync_conf, "read_corosync_conf", lambda: cluster)
    with pytest.raises(SlipwayError, match="10.10.0.7, the address of the member node2"):
        section.SECTION.check({}, {"lab": limited(LAB, "node1")})
    section.SECTION.check({"lab": LAB}, {"lab": LAB, "test": GuestNetwork(nat="10.11.0.1/24")})


def test_the_guests_of_other_nodes_count():
    connections = [Connection("lab", "vm-web", "node2"), Connection("vmbr0", "vm-db", "node3")]
    check_networks_kept({"lab": LAB}, {"lab": limited(LAB, "node2")}, connections)
    with pytest.raises(SlipwayError, match="web on node2"):
        check_networks_kept({"lab": LAB}, {"lab": limited(LAB, "node1")}, connections)


def test_a_joining_node_keeps_the_networks_that_do_not_conflict():
    dmz = GuestNetwork(vlan=20, bridge="vmbr0")
    cluster = {"lab": LAB, "dmz": limited(dmz, "node1"), "old": limited(dmz, "node1")}
    test = GuestNetwork(nat="10.11.0.1/24")
    own = {"lab": dmz, "dmz": dmz, "old": test, "clash": LAB, "test": test}
    merged = section.merge_networks(cluster, own, "node2")
    added = {"dmz": limited(dmz, "node1", "node2"), "test": limited(test, "node2")}
    assert merged == cluster | added == section.merge_networks(merged, own, "node2")


def test_a_node_needs_every_network_of_a_guest():
    needs = list_network_needs("vm-web", VM)
    with pytest.raises(SlipwayError) as refusal:
        check_network_needs("vm-web", needs, "node2", NodeNetworks(bridges={"vmbr1", "virbr0"}))
    assert refusal.value.message.startswith(
        "node2 lacks the libvirt network default and the network lab and a VLAN-aware bridge vmbr1"
    )
    complete = NodeNetworks(bridges={"lab", "vmbr1"}, vlan_aware={"vmbr1"}, libvirt={"default"})
    check_network_needs("vm-web", needs, "node2", complete)
    check_network_needs("vm-web", needs, "node2", None)


def test_only_a_vm_needs_a_bridge_of_the_same_kind(monkeypatch):
    linux = NodeNetworks(bridges={"lab", "vmbr1"}, vlan_aware={"vmbr1"}, libvirt={"default"})
    monkeypatch.setattr(operations, "list_bridges", lambda: linux.bridges)
    monkeypatch.setattr(operations, "is_vlan_aware", lambda _: True)
    monkeypatch.setattr(operations.hypervisor, "list_active_networks", lambda: linux.libvirt)
    monkeypatch.setattr(operations.ovs, "list_bridges", lambda: frozenset({"lab"}))
    ovs = operations.read_node_networks(Request())
    on_ovs = VM.replace("'lab'/>", "'lab'/><virtualport type='openvswitch'/>")
    for text, same, other, kind in ((VM, linux, ovs, "Linux"), (on_ovs, ovs, linux, "vSwitch")):
        needs = list_network_needs("vm-web", text)
        check_network_needs("vm-web", needs, "node2", same)
        with pytest.raises(SlipwayError, match=f"{kind} bridge lab"):
            check_network_needs("vm-web", needs, "node2", other)
        check_network_needs(
            "container-db", list_network_needs("container-db", CONTAINER), "node2", other
        )
