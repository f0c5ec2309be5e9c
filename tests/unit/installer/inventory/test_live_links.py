"""The inventory of a live system that was booted with ip=, bond= or vlan=, or uses DHCPv6."""

from __future__ import annotations

import json

from agent.network.node.planning.hardware import DhcpLease
from installer.inventory.network import parse_leases, read_interfaces
from installer.inventory.udev import UdevDevice

FIRST, SECOND = "52:54:00:00:00:01", "52:54:00:00:00:02"
PORT = {"master": "bond0", "address": SECOND, "linkinfo": {"info_slave_kind": "bond"}}
BOND = {"info_kind": "bond", "info_data": {"mode": "802.3ad"}}
VLAN = {"info_kind": "vlan", "info_data": {"id": 30}}
LINKS = json.dumps(
    [
        {"ifname": "eno1", "permaddr": FIRST, **PORT},
        {"ifname": "eno2", **PORT},
        {"ifname": "eno3"},
        {"ifname": "bond0", "address": SECOND, "linkinfo": BOND},
        {"ifname": "bond0.30", "link": "bond0", "linkinfo": VLAN},
        {"ifname": "vlan30", "link": "eno3", "linkinfo": VLAN},
        {"ifname": "br0", "linkinfo": {"info_kind": "bridge"}},
    ]
)


def leases_of(device, software="yes"):
    shown = f"GENERAL.DEVICE:{device}\nGENERAL.IS-SOFTWARE:{software}\nIP4.ADDRESS[1]:192.0.2.9/24"
    return parse_leases(shown, LINKS)


def test_addresses_are_traced_to_their_nic():
    address = {"address": "192.0.2.9/24"}
    bond = {"interface": "eno2", "bond_mode": "802.3ad", "bond_ports": ("eno2", "eno1"), **address}
    assert leases_of("eno3", "no") == (DhcpLease(interface="eno3", **address),)
    assert leases_of("vlan30") == (DhcpLease(interface="eno3", vlan=30, **address),)
    assert leases_of("bond0") == (DhcpLease(**bond),)
    assert leases_of("bond0.30") == (DhcpLease(vlan=30, **bond),)
    assert leases_of("br0") == ()


def test_a_port_of_a_bond_is_listed_with_its_own_mac_address(tmp_path):
    folder = tmp_path / "class/net/eno1"
    (folder / "bonding_slave").mkdir(parents=True)
    (folder / "address").write_text(f"{SECOND}\n")
    (folder / "bonding_slave/perm_hwaddr").write_text(f"{FIRST}\n")
    device = UdevDevice(
        "/devices/pci0/net/eno1", properties={"SUBSYSTEM": "net", "INTERFACE": "eno1"}
    )
    assert [link.mac for link in read_interfaces([device], tmp_path)] == [FIRST]


def test_a_dhcpv6_address_gets_the_prefix_that_the_router_announces():
    shown = """GENERAL.DEVICE:eno1
IP6.ADDRESS[1]:2001:db8:1::1a5/128
IP6.ROUTE[1]:dst = 2001:db8:1::1a5/128, nh = ::, mt = 100
IP6.ROUTE[2]:dst = 2001:db8::/32, nh = fe80::1, mt = 100
IP6.ROUTE[3]:dst = fe80::/64, nh = ::, mt = 1024
"""
    assert parse_leases(shown)[0].address == "2001:db8:1::1a5/128"
    shown += "IP6.ROUTE[4]:dst = 2001:db8:1::/64, nh = ::, mt = 100"
    assert parse_leases(shown)[0].address == "2001:db8:1::1a5/64"
