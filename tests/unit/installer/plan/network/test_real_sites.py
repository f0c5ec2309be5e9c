"""Plans for real servers and switches: bonds with DHCP, BMCs, jumbo frames and VLAN tables."""

from __future__ import annotations

import pytest
from pydantic import ValidationError

from agent.network.node.planning.model import NetworkPlanError
from agent.network.node.tables.network import FqdnFromDhcp
from installer.answers.cluster import Cluster
from installer.plan.cluster import collect_cluster_warnings, plan_cluster
from installer.session.defaults import network_table_from_lease
from tests.unit.installer.plan.network.machines import (
    lease,
    machine,
    network,
    nic,
    plan,
    profile,
    static,
)

BOND = {"name": "bond0", "mode": "active-backup", "interfaces": ["eno1", "eno2"]}
LACP = BOND | {"mode": "802.3ad"}
VLAN = {"name": "vlan30", "id": 30, "interface": "bond0"}
BMC = nic(9, name="enx525400000009", driver="rndis_host")
CREATE = Cluster.model_validate({"mode": "create", "name": "lab"})


def two_nics(*leases):
    return machine(nic(1), nic(2), leases=leases)


@pytest.mark.parametrize(
    "links",
    [
        {"interface": "bond0", "bonds": [BOND]},
        {"management_interface": "bond0", "bonds": [BOND]},
        {"bridges": [{"name": "vmbr0", "ports": ["eno1", "eno2"]}]},
    ],
)
def test_several_nics_keep_the_lease_of_the_one_that_gives_the_mac_address(links):
    other = lease(2, dns=("198.51.100.99",))
    made = plan(network(source="from-dhcp", **links), two_nics(other, lease(1)))
    assert made.addresses == ("198.51.100.1/24",)
    assert profile(made, made.management_interface).ipv4.dns == ("198.51.100.253",)
    assert made.warnings == ()


def test_the_lease_of_another_port_is_kept_with_a_warning():
    made = plan(network(source="from-dhcp", interface="bond0", bonds=[BOND]), two_nics(lease(2)))
    assert made.addresses == ("198.51.100.2/24",)
    assert "reserve the address for 52:54:00:00:00:01" in made.warnings[0]


@pytest.mark.parametrize("match", [{"name": "en*"}, {"mac": "52:54:*"}, {"driver": "*"}])
@pytest.mark.parametrize("kind", ["bond", "bridge"])
def test_a_wildcard_does_not_take_the_bmc(match, kind):
    bond = {"interface": "bond0", "bonds": [BOND | {"interfaces": [match]}]}
    links = bond if kind == "bond" else {"bridges": [{"name": "vmbr0", "ports": [match]}]}
    made = plan(static(**links), machine(BMC, nic(1), nic(2)))
    assert made.management_nics == ("eno1", "eno2")


@pytest.mark.parametrize("port", [BMC.name, {"name": BMC.name}, {"driver": "rndis_host"}])
def test_the_bmc_can_be_named(port):
    made = plan(static(bridges=[{"name": "bmc", "ports": [port]}]), machine(nic(1), BMC))
    assert profile(made, BMC.name).controller == profile(made, "bmc").uuid


def mtus(**links):
    return {x.id: x.mtu for x in plan(static(**links), two_nics()).profiles}


def test_jumbo_frames_stay_on_the_links_that_need_them():
    vlans = [VLAN | {"mtu": 9000}, VLAN | {"name": "vlan40", "id": 40}]
    guests = [{"name": "vmbr1", "ports": ["vlan40"]}, {"name": "vmbr2", "ports": ["vlan30"]}]
    assert mtus(interface="bond0", bonds=[BOND], vlans=vlans, bridges=guests) == {
        **dict.fromkeys(("eno1", "eno2", "bond0", "vlan30"), 9000),
        **dict.fromkeys(("vmbr0", "vlan40", "vmbr2"), 1500),
        "vmbr1": None,
    }
    on_a_nic = [VLAN | {"interface": "eno1", "mtu": 9000}]
    assert mtus(interface="eno1", vlans=on_a_nic) == {"eno1": 9000, "vlan30": 9000, "vmbr0": 1500}


def test_the_plan_shows_a_small_mtu_on_every_link_that_inherits_it():
    assert set(mtus(interface="bond0", bonds=[BOND | {"mtu": 1400}]).values()) == {1400}


def test_a_jumbo_vlan_on_the_management_bridge_is_a_warning():
    vlans = [VLAN | {"interface": "vmbr0", "mtu": 9000}]
    assert "vmbr0 gets MTU 9000" in plan(static(vlans=vlans)).warnings[0]
    assert plan(static(vlans=vlans, mtu=9000)).warnings == ()


def vlan_bridge(driver="igb", **keys):
    bridge = {"name": "vmbr0", "ports": ["eno1"], "vlan-aware": True, **keys}
    table = static(bridges=[bridge], vlans=[VLAN | {"interface": "vmbr0"}])
    return plan(table, machine(nic(1, driver=driver)))


@pytest.mark.parametrize("vlans", ["10,20-29", "20-29 10 25", [10, "20-29"], ["10", "20-29"]])
def test_ports_carry_the_listed_vlans_and_those_of_the_node(vlans):
    assert profile(vlan_bridge(vlans=vlans), "eno1").vlans == "10,20-30"


@pytest.mark.parametrize("vlans", ["", [], "1", "4095", "9-3", "2-", "x", [True], [2.5], "٣", {}])
def test_bad_vlan_lists_are_rejected(vlans):
    with pytest.raises(ValidationError):
        vlan_bridge(vlans=vlans)


def test_vlans_need_a_vlan_aware_bridge():
    with pytest.raises(ValidationError, match="vlan-aware"):
        vlan_bridge(vlans="10", **{"vlan-aware": False})


@pytest.mark.parametrize(("driver", "too_many"), [("mlx4_en", "2-200"), ("mlx5_core", "2-600")])
def test_more_vlans_than_the_nic_can_filter_are_a_warning(driver, too_many):
    assert "4093 VLANs" in vlan_bridge(driver).warnings[0]
    assert driver in vlan_bridge(driver, vlans=too_many).warnings[0]
    assert vlan_bridge(driver, vlans="2-100").warnings == vlan_bridge().warnings == ()


@pytest.mark.parametrize(
    ("keys", "fqdn"),
    [
        ({"source": "from-dhcp", "interface": "bond0"}, "a.example.org"),
        ({"source": "from-dhcp", "interface": "vlan30", "vlans": [VLAN]}, "a.example.org"),
        ({"source": "dhcp", "interface": "bond0"}, FqdnFromDhcp(source="from-dhcp")),
    ],
)
def test_a_missing_lease_on_lacp_ports_names_lacp(keys, fqdn):
    with pytest.raises(NetworkPlanError) as raised:
        plan(network(bonds=[LACP], **keys), two_nics(), fqdn)
    assert "LACP fallback" in raised.value.hint
    assert "bond=bond0:eno1,eno2:mode=802.3ad" in raised.value.hint


def test_the_lease_of_a_live_vlan_counts_for_that_vlan_only():
    tagged = lease(vlan=30, bond_mode="802.3ad", bond_ports=("eno1", "eno2"))
    links = {"source": "from-dhcp", "interface": "vlan30", "bonds": [LACP]}
    made = plan(network(**links, vlans=[VLAN]), two_nics(tagged))
    assert (made.addresses, made.warnings) == (("198.51.100.1/24",), ())
    assert plan(network(**network_table_from_lease(tagged)), two_nics()).profiles == made.profiles
    with pytest.raises(NetworkPlanError, match="vlan=vlan31:bond0"):
        plan(network(**links, vlans=[VLAN | {"id": 31}]), two_nics(tagged))
    with pytest.raises(NetworkPlanError, match="lease is in VLAN 30"):
        plan(network(source="from-dhcp"), two_nics(tagged))


def test_a_node_without_the_installers_lacp_bond_is_a_warning():
    bonded = lease(bond_mode="802.3ad", bond_ports=("eno1", "eno2"))
    assert "LACP" in plan(network(source="from-dhcp"), two_nics(bonded)).warnings[0]


@pytest.mark.parametrize(
    ("cidr", "warned"),
    [("192.0.2.10/32", True), ("2001:db8::a/128", True), ("192.0.2.10/24", False)],
)
def test_a_cluster_link_without_a_network_is_a_warning(cidr, warned):
    warnings = collect_cluster_warnings(CREATE, plan(static(cidr=cidr)))
    assert any("join token" in text for text in warnings) is warned


@pytest.mark.parametrize(
    ("address", "links"), [("192.0.2.5/24", ("vmbr0",)), ("2001:db8::5/64", ())]
)
def test_the_cluster_waits_for_ipv4_where_the_installer_had_a_lease(address, links):
    made = plan(network(source="dhcp"), machine(leases=(lease(address=address),)))
    assert plan_cluster(CREATE, made).ipv4_links == links
