"""Real packets pass through the rendered tables, in network namespaces."""

import socket
import struct
from ipaddress import ip_address

import pytest

from agent.core import ports
from agent.core.process import run
from agent.network.firewall.model import FirewallConfig, Protocol
from agent.network.firewall.nftables import render_node_table
from agent.network.guest_networks.links import GROUP
from tests.firewall_wire import filter_guests, wire

ALL_PROTOCOLS = 3
OTHER_MAC = "52:54:00:00:00:99"


def tcp(action, *numbers, **more):
    return {"action": action, "protocol": "tcp", "ports": numbers, **more}


def filter_node(settings, members=()):
    config = FirewallConfig.model_validate({"enabled": True, **settings})
    run(["nft", "--file", "-"], input=render_node_table(config, "node1", members))


@pytest.fixture
def stations():
    with wire() as made:
        yield made


@pytest.mark.parametrize("version", [4, 6])
def test_a_nodes_rules_precede_the_clusters(stations, version):
    node, admin, other, _ = stations
    filter_node(
        {
            "management": ["@admins"],
            "address-set": {"admins": {"addresses": ["192.0.2.2", "2001:db8::2"]}, "none": {}},
            "group": {
                "web": {"rule": [tcp("accept", "80-90", 85), tcp("drop", 1, direction="out")]}
            },
            "rule": [
                tcp("accept", 100, source=["@none"]),
                tcp("accept", 101, enabled=False),
                tcp("accept", 102, interface="eth1"),
                tcp("reject", 103),
                {"group": "web", "interface": "eth0"},
            ],
            "node": {"node1": {"rule": [tcp("drop", 81)]}, "node2": {"policy": "accept"}},
        }
    )
    for port in (22, ports.API, ports.WEB):
        admin.connect(node, port, version)
        assert other.is_blocked(node, port, version)
    other.connect(node, 90, version)
    node.connect(other, 1, version)
    assert all(other.is_blocked(node, port, version) for port in (81, 100, 101, 102, ports.LIBVIRT))
    with pytest.raises(ConnectionRefusedError):
        other.connect(node, 103, version)


def test_no_rule_blocks_the_clusters_own_traffic(stations):
    node, member, other, _ = stations
    filter_node({"rule": [{"action": "drop"}]}, [node.address(), member.address()])
    for port in (22, ports.PCSD, ports.OPERATIONS, ports.LIBVIRT, 49152):
        member.connect(node, port)
    for port in (ports.NTP, 5405):
        listener, sender = (x.open(socket.AF_INET, socket.SOCK_DGRAM) for x in (node, member))
        listener.bind(("", port))
        sender.sendto(b"x", (node.address(), port))
        assert listener.recv(1) == b"x"
    other.connect(node, ports.ENROLMENT)
    # A member with the previous release fetches the upgrade and sends firmware state here.
    for port in (ports.TEMPLATES, ports.OVERVIEW, ports.CSYNC2):
        member.connect(node, port)
        assert other.is_blocked(node, port)
    assert other.is_blocked(node, 22) and member.is_blocked(node, ports.WEB)


def test_only_guests_behind_nat_reach_the_nodes_name_server(stations):
    node, guest, _, _ = stations
    filter_node({})
    assert guest.is_blocked(node, 53)
    run(["ip", "link", "set", "eth0", "group", str(GROUP)])
    guest.connect(node, 53)


@pytest.mark.parametrize("version", [4, 6])
def test_a_guests_rules_apply_to_the_node_and_to_other_guests(stations, version):
    node, web, database, outside = stations
    own = [web.address(4), web.address(6)]
    rules = [tcp("reject", 25, direction="out"), tcp("accept", 81, interface="net1")]
    guests = {
        "web": {"rule": [*rules, {"group": "web"}], "addresses": ["@web"]},
        "database": {"rule": [tcp("accept", 5432, source=["@web"])], "policy-out": "drop"},
        "outside": {"enabled": False},
    }
    filter_guests(
        {
            "guest": {name: {**each, "stateful": False} for name, each in guests.items()},
            "group": {"web": {"rule": [tcp("accept", 80)]}},
            "address-set": {"web": {"addresses": own}},
        },
        *(each.describe_port(name) for each, name in zip(stations[1:], guests)),
    )
    web.connect(database, 5432, version)
    assert database.is_blocked(web, 80, version)
    for peer in (node, outside):
        peer.connect(web, 80, version)
        web.connect(peer, 443, version)
        assert web.is_blocked(peer, 25, version) and peer.is_blocked(web, 81, version)
        assert peer.is_blocked(database, 5432, version)
    node.connect(outside, 22, version)


def pack_mac(mac):
    return bytes.fromhex(mac.replace(":", ""))


def ipv4(source, sport=1000, dport=2000):
    addresses = ip_address(source).packed + bytes([255] * 4)
    header = struct.pack("!BBHIBBH", 0x45, 0, 28, 0, 64, 17, 0) + addresses
    checksum = struct.pack("!H", 0xFFFF - sum(struct.unpack("!10H", header)) % 0xFFFF)
    udp = struct.pack("!4H", sport, dport, 8, 0)
    return b"\x08\x00" + header[:10] + checksum + header[12:] + udp


def icmpv6(source, kind, target="::"):
    addresses = ip_address(source).packed + ip_address("ff02::1").packed
    message = bytes([kind, *[0] * 7]) + ip_address(target).packed
    return b"\x86\xdd" + struct.pack("!IHBB", 6 << 28, len(message), 58, 255) + addresses + message


def arp(mac, source):
    sender = pack_mac(mac) + ip_address(source).packed
    return b"\x08\x06" + struct.pack("!HHBBH", 1, 0x800, 6, 4, 2) + sender + bytes(10)


def list_passing(sender, receiver, frames):
    """Return the names of the frames that arrive. A last, permitted frame ends the wait."""
    out, into = (
        x.open(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PROTOCOLS))
        for x in (sender, receiver)
    )
    for each in (out, into):
        each.bind(("eth0", 0))
    last = {"end": (sender.mac, arp(sender.mac, "0.0.0.0"))}
    for name, (mac, content) in (frames | last).items():
        # The bridge pays no attention to the destination's low bytes, which name the frame.
        number = [*frames, "end"].index(name)
        out.send(bytes([2, 0, 0, 0, 0xAA, number]) + pack_mac(mac) + content)
    seen = set()
    while "end" not in seen:
        if (frame := into.recv(2000))[:5] == bytes([2, 0, 0, 0, 0xAA]):
            seen.add([*frames, "end"][frame[5]])
    return seen - {"end"}


@pytest.mark.parametrize("tag", [b"", b"\x81\x00\x00\x00"], ids=["untagged", "VLAN 0"])
def test_a_guest_cannot_use_other_addresses(stations, tag):
    _, guest, outside, _ = stations
    mac, link_local = guest.mac, "fe80::5054:ff:fe00:2"
    honest = {
        "IPv4": (mac, ipv4("192.0.2.2")),
        "IPv6": (mac, icmpv6("2001:db8::2", 128)),
        "ARP": (mac, arp(mac, "192.0.2.2")),
        "DHCP request": (mac, ipv4("0.0.0.0", 68, 67)),
        "address probe": (mac, icmpv6("::", 135, "2001:db8::2")),
        "neighbour": (mac, icmpv6(link_local, 136, "2001:db8::2")),
        "announcement": (mac, b"\x80\x35" + bytes(28)),
    }
    other_mac = {
        "MAC": (OTHER_MAC, ipv4("192.0.2.2")),
        "ARP's MAC": (mac, arp(OTHER_MAC, "192.0.2.2")),
    }
    other_ip = {
        "other IPv4": (mac, ipv4("192.0.2.9")),
        "no IPv4": (mac, ipv4("0.0.0.0")),
        "other IPv6": (mac, icmpv6("2001:db8::9", 128)),
        "other ARP": (mac, arp(mac, "192.0.2.9")),
        "other neighbour": (mac, icmpv6(link_local, 136, "fe80::1")),
    }
    router = {
        "DHCP reply": (mac, ipv4("192.0.2.2", 67, 68)),
        "router": (mac, icmpv6(link_local, 134)),
    }
    never = {"two tags": (mac, b"\x81\x00\x00\x00" * 2 + ipv4("192.0.2.9", 67, 68))}
    every = honest | other_mac | other_ip | router | never
    frames = {name: (source, tag + content) for name, (source, content) in every.items()}
    strict = {"stateful": False, "addresses": [guest.address(4), guest.address(6)]}
    for change, passing in (
        ({}, honest),
        ({"mac-filter": False}, honest | other_mac),
        ({"addresses": []}, honest | other_ip),
        ({"router": True}, honest | router),
        ({"enabled": False}, every),
        ({"unfiltered-nics": ["net0"]}, every),
        ({"unfiltered-nics": ["net1"]}, honest),
    ):
        filter_guests({"guest": {"web": strict | change}}, guest.describe_port("web"))
        assert list_passing(guest, outside, frames) == set(passing), change


@pytest.mark.parametrize("dhcp", [True, False])
def test_the_dhcp_client_needs_rules_only_without_its_exception(stations, dhcp):
    _, guest, outside, _ = stations
    rules = [
        {"action": "drop", "direction": way, "protocol": "udp", "ports": [67, 68]}
        for way in ("in", "out")
    ]
    settings = {"stateful": False, "policy-in": "accept", "rule": rules, "dhcp": dhcp}
    filter_guests({"guest": {"web": settings}}, guest.describe_port("web"))
    request = {"DHCP": (guest.mac, ipv4("0.0.0.0", 68, 67))}
    reply = {"DHCP": (outside.mac, ipv4("192.0.2.3", 67, 68))}
    expected = {"DHCP"} if dhcp else set()
    assert list_passing(guest, outside, request) == list_passing(outside, guest, reply) == expected


def test_a_tag_does_not_hide_a_packet_from_the_rules(stations):
    _, guest, outside, _ = stations
    rule = {"action": "drop", "protocol": "udp", "ports": [2000], "source": ["192.0.2.0/24"]}
    settings = {"stateful": False, "policy-in": "accept", "rule": [rule]}
    filter_guests({"guest": {"web": settings}}, guest.describe_port("web"))
    tag = b"\x81\x00\x00\x00"
    frames = {count: (outside.mac, tag * count + ipv4("192.0.2.3")) for count in range(3)}
    frames["other port"] = (outside.mac, tag + ipv4("192.0.2.3", dport=2001))
    assert list_passing(outside, guest, frames) == {"other port"}


def test_names_and_comments_stay_text(stations):
    node, guest, _, _ = stations
    name = '" }; flush ruleset; include "x" # $y \\ {{ 1 }} é' + "é" * 90
    run(["nft", "add table inet other"])
    rules = [{"action": "drop", "protocol": x, "comment": name} for x in Protocol.__args__]
    filter_node({"rule": rules})
    settings = {"stateful": False, "rule": [tcp("accept", 80), *rules]}
    filter_guests({"guest": {name: settings}}, guest.describe_port(name))
    assert len(run(["nft", "list", "tables"]).stdout.splitlines()) == 3
    node.connect(guest, 80)
    assert node.is_blocked(guest, 81)
