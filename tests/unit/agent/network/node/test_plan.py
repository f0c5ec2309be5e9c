"""Changes of the profiles that the installer has written, as the real nmcli reads them."""

import tomllib

import pytest

from agent.api.errors import ApiError
from agent.api.network_options import InterfaceOptions, format_settings, translate_options
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.network.node import dependents, manager, trial
from agent.network.node.description import StoredNetwork, describe_network
from agent.network.node.keyfiles import CLONED_MAC, MTU, parse_keyfile
from agent.network.node.model import Interface
from agent.network.node.plan import plan_change
from agent.network.node.planning.profiles import render_profile
from agent.network.node.staging import change_interface, make_interface
from agent.node import config
from agent.node.ovs.model import OvsConfig
from tests.unit.installer.plan.network.machines import machine, nic, plan, static

NICS = {f"eno{n}": nic(n) for n in (1, 2, 3)}
BOND = {"bond0": {"ports": ["eno1", "eno2"]}, "vmbr0": {"ports": ["bond0"]}}
TAGGED = {
    "vmbr0": {"addresses": [], "vlan_aware": True},
    "vmbr0.5": {"addresses": ["10.5.0.2/24"], "gateways": ["10.5.0.1"]},
}


@pytest.fixture
def stored():
    profiles = plan(static(interface="eno1"), machine(*NICS.values())).profiles
    files = {f"{each.id}.nmconnection": render_profile(each) for each in profiles}
    return StoredNetwork(files=files, ovs=OvsConfig())


def change(stored, edits, nics=NICS):
    """Plan a change, and verify that its result reads as what was asked for."""
    found = describe_network(stored, nics)
    wanted = dict(found.interfaces)
    for name, values in edits.items():
        old = wanted.get(name)
        wanted[name] = (
            change_interface(name, old, values) if old else make_interface(name, None, values)
        )
    planned = plan_change(stored, found, wanted, "vmbr0", "salt")
    for name, file in planned.new.changed.items():
        manager.check_profile(name, planned.new.stored.files[file])
    result = describe_network(planned.new.stored, nics).interfaces
    assert {x: result[x] for x in edits} == {x: wanted[x] for x in edits}
    return planned


def modify(stored, *words):
    argv = ["nmcli", "--offline", "connection", "modify", *words]
    stored.files["vmbr0.nmconnection"] = run(argv, input=stored.files["vmbr0.nmconnection"]).stdout


def read(planned, name):
    return parse_keyfile(planned.new.stored.files[f"{name}.nmconnection"])


@pytest.mark.parametrize("by_nmcli", [False, True])
@pytest.mark.parametrize(
    ("edits", "touched"),
    [
        ({}, ""),
        (BOND, "bond0 eno1 eno2"),
        (TAGGED, "vmbr0 eno1 vmbr0.5"),
        ({"vmbr0": {"dhcp": True}}, "vmbr0"),
        ({"vmbr0": {"routes": ["10.0.0.0/8 metric 5"], "dns": ["192.0.2.53"]}}, "vmbr0"),
        ({"eno3": {"addresses": ["2001:db8::2/64"], "mtu": 9000}}, "eno3"),
        ({"vmbr1": {"kind": "ovs-bridge", "ports": ["eno2"]}, "vmbr1.7": {}}, "vmbr1 vmbr1.7"),
    ],
)
def test_only_the_necessary_profiles_change(stored, edits, touched, by_nmcli):
    if by_nmcli:
        modify(stored, "connection.id", "Uplink")
    assert list(change(stored, edits).new.changed) == touched.split()


def test_what_other_tools_have_set_survives(stored):
    modify(
        stored, "bridge.stp", "yes", "ipv4.routes", "10.1.0.0/16, 10.2.0.0/16 192.0.2.2 mtu=1400"
    )
    stored.files["vpn"] = "[connection]\nuuid=1\ntype=wireguard\ninterface-name=wg0\n"
    planned = change(stored, {"vmbr0": {"routes": ["10.2.0.0/16 via 192.0.2.2"]}})
    profile = read(planned, "vmbr0")
    assert profile["ipv4", "route1_options"] == "mtu=1400" and ("bridge", "stp") not in profile
    assert planned.new.stored.files["vpn"] == stored.files["vpn"]


def test_a_bridge_keeps_its_mac_address_until_its_nic_is_used_elsewhere(stored):
    planned = change(stored, {"vmbr0": {"ports": ["eno2"]}})
    assert read(planned, "vmbr0")[CLONED_MAC] == NICS["eno1"].mac
    planned = change(planned.new.stored, {"vmbr1": {"ports": ["eno1"]}})
    assert read(planned, "vmbr0")[CLONED_MAC] == NICS["eno2"].mac


def test_a_missing_nic_can_be_replaced(stored):
    planned = change(stored, {"vmbr0": {"ports": ["eno3"]}}, {"eno3": NICS["eno3"]})
    assert sorted(planned.new.stored.files) == ["eno3.nmconnection", "vmbr0.nmconnection"]


def test_an_mtu_rises_below_and_falls_again(stored):
    planned = change(stored, {"vmbr0": {"mtu": 9000}})
    assert read(planned, "eno1")[MTU] == "9000"
    assert read(change(planned.new.stored, {"vmbr0": {"mtu": 0}}), "vmbr0")[MTU] == "1500"


@pytest.mark.parametrize(
    ("edits", "message"),
    [
        ({"bond0": BOND["bond0"]}, "cannot be a port twice"),
        ({"bond0": {}}, "needs the setting ports"),
        ({"vmbr0": {"mode": "802.3ad"}}, "has no setting mode"),
        ({"vmbr0": {"addresses": []}}, "would have no address"),
        ({"vmbr0": {"addresses": ["192.0.2.9\n[x]"]}}, "invalid addresses"),
        ({"vmbr0": {"kind": "ovs-bridge"}}, "cannot change"),
        ({"vmbr0": {"addresses": ["10.0.0.5/24"], "gateways": ["10.0.0.5"]}}, "own address"),
        ({"eno1": {"dhcp": True}}, "is a port of vmbr0"),
        ({"vmbr0.5": TAGGED["vmbr0.5"]}, "two interfaces would have a default gateway"),
        ({"vmbr0.5": {}, "vlan5": {"parent": "vmbr0"}}, "would have VLAN 5"),
    ],
)
def test_refusals(stored, edits, message):
    with pytest.raises(SlipwayError, match=message):
        change(stored, edits)


def test_the_node_and_its_initrd_follow_the_management_address(stored, tmp_path, monkeypatch):
    settings = """fqdn = "node1.example.org"\nstorage = { kind = "directory", path = "/srv" }
    [boot]\nesps = []\nkernel_parameters = [\n"quiet", # [mine]\n'slipway.ip=192.0.2.10/24']\n"""
    for module, text in (
        (config, settings),
        (dependents.hosts, "192.0.2.10 node1.example.org a\n"),
    ):
        monkeypatch.setattr(module, "PATH", tmp_path / module.PATH.name)
        module.PATH.write_text(text)
    hosts, node, sync = dependents.plan_dependent_files(change(stored, TAGGED))
    assert (hosts.input, str(sync)) == ("10.5.0.2 node1.example.org a\n", "slipway boot sync")
    values = tomllib.loads(node.input)
    assert values["management_interface"] == "vmbr0.5"
    assert " ".join(values["boot"]["kernel_parameters"]) == (
        "quiet slipway.nics=52:54:00:00:00:01 slipway.vlan=5 slipway.ip=10.5.0.2/24,10.5.0.1"
    )


def test_the_options_of_proxmox_ve(stored):
    old = describe_network(stored, NICS).interfaces["vmbr0"]
    given = {"type": "bridge", "cidr6": "2001:db8::2/64", "bridge_ports": "eno1 eno2"}
    more = {"address": "192.0.2.9", "netmask": "255.255.255.128", "delete": "gateway,mtu"}
    new = old.change(**translate_options(InterfaceOptions.parse(given | more), old))
    row = format_settings("vmbr0", {"vmbr0": new}, {}, True)
    assert given.items() <= row.items() and row["cidr"] == "192.0.2.9/25" and "gateway" not in row
    with pytest.raises(ApiError, match="slaves"):
        translate_options(InterfaceOptions.parse({"type": "bridge", "slaves": "eno1"}), old)


def test_a_native_vlan_survives(stored):
    modify(stored, "bridge.vlan-filtering", "yes", "bridge.vlans", "5 pvid untagged")
    assert (
        read(change(stored, {"vmbr0.30": {}}), "vmbr0")["bridge", "vlans"] == "5 pvid untagged,30"
    )


@pytest.mark.parametrize(
    ("values", "lost"),
    [
        ({"mtu": 9000}, set()),
        ({"addresses": ["192.0.2.7/24"]}, set()),
        ({"addresses": ["192.0.2.8/24"]}, {"192.0.2.7"}),
        ({"dhcp": False}, {"192.0.2.7", "2001:db8::7"}),
    ],
)
def test_a_leased_address_can_be_lost(values, lost):
    old = Interface(kind="bridge", dhcp=True)
    current = {"192.0.2.7": "vmbr0", "2001:db8::7": "vmbr0", "10.0.3.1": "lxcbr0"}
    sides = ({"vmbr0": each} for each in (old, old.change(**values)))
    assert dependents.list_lost_addresses(*sides, current) == lost


@pytest.mark.parametrize(
    ("gateways", "lost"),
    [
        ({"192.0.2.99", "fe80::1%vmbr0"}, ["its gateway"]),
        ({"fe80::1%vmbr0"}, []),
        (set(), ["its gateway"]),
    ],
)
def test_each_ip_version_needs_its_gateway(stored, monkeypatch, gateways, lost):
    monkeypatch.setattr(trial.query, "list_gateways", lambda: gateways)
    monkeypatch.setattr(trial.query, "select_responding", lambda hosts: hosts - {"192.0.2.99"})
    running = trial.Trial(change=change(stored, {}), hosts=(), gateway_versions={4, 6}, mtus={})
    assert trial.list_lost_hosts(running, 0) == lost
