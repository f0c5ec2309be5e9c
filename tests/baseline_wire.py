"""Sends single frames through the baseline's rules, on a bridge in namespaces of the test's own."""

from __future__ import annotations

import itertools
import socket
import struct
from contextlib import contextmanager
from ipaddress import ip_address

from agent.core.process import run
from agent.guest_model.port_policy import PortPolicy
from agent.network.baseline.nftables import Port, Site, render_tables
from tests.firewall_wire import wire

ALL_PROTOCOLS, DOT1Q, DOT1AD = 3, 0x8100, 0x88A8
SYN, ACK, SOLICITATION, ADVERTISEMENT = 2, 16, 135, 136
GUEST_MAC, MEMBER_MAC = "52:54:00:00:00:02", "52:54:00:00:00:03"
GUEST4, MEMBER4, GUEST6, MEMBER6 = "192.0.2.2", "192.0.2.3", "2001:db8::2", "2001:db8::3"
SITE = Site((MEMBER4, MEMBER6, "192.0.2.1"), (MEMBER_MAC,), has_ceph=True)
_numbers = itertools.count()


def packed(address):
    return ip_address(address).packed


def ip(source, target, protocol, body, offset=0):
    """Return the type and the content of a frame."""
    ends = packed(source) + packed(target)
    if ":" in source:
        return 0x86DD, struct.pack("!IHBB", 6 << 28, len(body), protocol, 255) + ends + body
    head = struct.pack("!BBHIBB", 0x45, 0, 20 + len(body), offset, 64, protocol)
    checksum = 0xFFFF - sum(struct.unpack("!9H", head + ends)) % 0xFFFF
    return 0x800, head + struct.pack("!H", checksum) + ends + body


def tcp(source, target, port, flags=SYN):
    return ip(source, target, 6, struct.pack("!HH8xBB6x", 40000, port, 0x50, flags))


def udp(source, target, port):
    return ip(source, target, 17, struct.pack("!HHH2x", 40000, port, 8))


def arp(claimed):
    sender = bytes.fromhex(GUEST_MAC.replace(":", "")) + packed(claimed)
    return 0x806, struct.pack("!HHBBH", 1, 0x800, 6, 4, 1) + sender + bytes(6) + packed(
        "192.0.2.99"
    )


def discovery(kind, source, target):
    return ip(source, "ff02::1", 58, struct.pack("!B7x", kind) + packed(target))


def frame(content, *tags, mac=GUEST_MAC, to="ff:ff:ff:ff:ff:ff"):
    """A tag is a VLAN ID, or its type and ID."""
    pairs = (tag if isinstance(tag, tuple) else (DOT1Q, tag) for tag in tags)
    head = bytes.fromhex((to + mac).replace(":", ""))
    head += b"".join(struct.pack("!HH", *pair) for pair in pairs)
    return head + struct.pack("!H", content[0]) + content[1]


ORDINARY = {
    "ARP": frame(arp(GUEST4)),
    "ARP probe": frame(arp("0.0.0.0")),
    "own advertisement": frame(discovery(ADVERTISEMENT, GUEST6, GUEST6)),
    "solicitation": frame(discovery(SOLICITATION, GUEST6, MEMBER6)),
    "priority tag": frame(arp(GUEST4), 0x6000),
    "reply to a client": frame(tcp(GUEST4, MEMBER4, 49160, SYN | ACK)),
    "later fragment": frame(ip(GUEST4, MEMBER4, 6, bytes(24), offset=185)),
    "another host's port": frame(tcp(GUEST4, "192.0.2.99", 2224)),
    **{f"management {x}": frame(tcp(GUEST4, MEMBER4, x)) for x in (22, 8006, 9090)},
}
FORWARDED = {
    "IPv4 source": frame(tcp(MEMBER4, "192.0.2.99", 2049)),
    "IPv6 source": frame(tcp(MEMBER6, "2001:db8::99", 2049)),
    "between members": frame(udp("192.0.2.1", MEMBER4, 5405)),
}
CLAIMS = {
    "member's MAC": frame(arp(GUEST4), mac=MEMBER_MAC),
    "member's ARP": frame(arp(MEMBER4)),
    "member's ARP with a priority": frame(arp(MEMBER4), 0),
    "member's advertisement": frame(discovery(ADVERTISEMENT, GUEST6, MEMBER6)),
    "member's solicitation": frame(discovery(SOLICITATION, MEMBER6, GUEST6)),
    "member's probe": frame(discovery(SOLICITATION, "::", MEMBER6)),
    "Corosync": frame(udp(GUEST4, MEMBER4, 5405)),
    "fragment with the flags": frame(ip(GUEST4, MEMBER4, 6, bytes(24), offset=1)),
    "IPv6 port": frame(tcp(GUEST6, MEMBER6, 2229)),
    **{
        f"port {x}": frame(tcp(GUEST4, MEMBER4, x))
        for x in (2224, 2226, 2229, 3300, 6800, 7788, 16514, 49152)
    },
}
LISTED = {"VLAN 20": frame(arp(GUEST4), 20), "VLAN 29": frame(arp(GUEST4), 0x6000 | 29)}
UNLISTED = {
    "VLAN 30": frame(arp(GUEST4), 30),
    "802.1ad": frame(arp(GUEST4), (DOT1AD, 30)),
    "two tags": frame(arp(GUEST4), 20, 30),
}
NEVER = {
    "behind a priority": frame(arp(GUEST4), 0, 30),
    "behind the untagged VLAN": frame(arp(GUEST4), 1, 30),
    "before a priority": frame(arp(GUEST4), 20, 0),
}
TAGGED_CLAIM = {"member's ARP in a VLAN": frame(arp(MEMBER4), 20)}
FRAMES = ORDINARY | FORWARDED | CLAIMS | LISTED | UNLISTED | NEVER | TAGGED_CLAIM
# What each policy lets a guest send besides ordinary frames.
POLICIES = {
    "closed": (PortPolicy(), {}),
    "trunk": (PortPolicy(trunks="10,20-29"), LISTED),
    "older": (PortPolicy(trunks="any"), LISTED | UNLISTED),
    "router": (PortPolicy(guard="router"), FORWARDED),
    "off": (PortPolicy(guard="off"), FORWARDED | CLAIMS),
}


def list_arrivals(sender, receiver, frames):
    """Return the names of the frames that pass. The ends are packet sockets."""
    marks = {name: b"mark%08d" % next(_numbers) for name in frames}
    last = b"mark%08d" % next(_numbers)
    for name, data in frames.items():
        sender.send(data + marks[name])
    sender.send(frame((0x88B5, bytes(46))) + last)
    seen = set()
    while last not in seen:
        seen.add(receiver.recv(2000)[-len(last) :])
    return {name for name, mark in marks.items() if mark in seen}


def open_end(station):
    made = station.open(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PROTOCOLS))
    made.bind(("eth0", 0))
    return made


def load(site=SITE, *ports):
    run(["nft", "--file", "-"], input=render_tables(site, ports))


@contextmanager
def guest_and_member():
    """Yield the node, a guest on the port vnet0, and a member behind the bridge's uplink."""
    with wire(2) as stations:
        run(["ip", "-batch", "-"], input="link set port2 down name vnet0\nlink set vnet0 up")
        # br_netfilter would cut the marks off the frames.
        run(
            [
                "sysctl",
                "--ignore",
                *(f"net.bridge.bridge-nf-call-{x}tables=0" for x in ("ip", "ip6")),
            ]
        )
        stations[1].connect(stations[2], 7)
        yield stations


def check_policies(guest, member, *, is_on_ovs=False):
    ends, index = (open_end(guest), open_end(member)), socket.if_nametoindex("vnet0")
    assert list_arrivals(*ends, FRAMES) == set(FRAMES)
    for name, (policy, allowed) in POLICIES.items():
        port = Port(index=index, name="vnet0", is_on_ovs=is_on_ovs, policy=policy)
        load(SITE, *(() if port.is_ordinary else (port,)))
        if is_on_ovs:
            # These rules are on the port itself, so they work on a Linux bridge too.
            run(["nft", "delete table bridge slipway_baseline"])
        wrong = list_arrivals(*ends, FRAMES) ^ {*ORDINARY, *allowed}
        assert not wrong, (name, wrong)
        tagged = LISTED | UNLISTED
        wrong = list_arrivals(*reversed(ends), tagged) ^ (tagged.keys() & allowed.keys())
        assert not wrong, (name, "received", wrong)
