"""NAT networks with real interfaces, nftables and dnsmasq, in network namespaces."""

from __future__ import annotations

import os
import socket
import struct
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from agent.cluster.network import firewall
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.network.guest_networks import apply, plan
from agent.network.guest_networks.links import read_links
from agent.network.guest_networks.model import GuestNetwork
from agent.network.guest_networks.section import SECTION
from tests.unit.agent.own_node import own_folders, own_network, stand_in

NODE, OUTSIDE, GUEST, MAC = "192.0.2.1", "192.0.2.2", "10.10.0.10", "52:54:00:12:34:56"
LAB = GuestNetwork(
    nat="10.10.0.1/24", forwards=[{"port": 8080, "to": f"{GUEST}:80"}], reservations={MAC: GUEST}
)
# Runs the command of slipway-dhcp@.service.
SYSTEMCTL = f"""set -e
name=${{2#*@}}; base={plan.DHCP_DIR}/${{name%.service}}
case $1 in
enable) mkdir -p {apply.BOOT_LINK.parent} /var/lib/slipway/networks; ln -s x {apply.BOOT_LINK} ;;
disable) rm {apply.BOOT_LINK} ;;
start) [ -e $base.pid ] || dnsmasq --conf-file=$base.conf --pid-file=$base.pid --user=dnsmasq ;;
stop) pid=$(cat $base.pid); kill $pid; rm -f $base.pid
    while grep -qs 'State:.[RSD]' /proc/$pid/status; do sleep 0.01; done ;;
esac"""


class Peer:
    """A namespace with the interface eth0, whose other end is the node's interface `port`."""

    def __init__(self, stack, port, address, *, bridge="", gateway=""):
        with own_network():
            self.namespace = stack.enter_context(open("/proc/thread-self/ns/net"))
        path = f"/proc/{os.getpid()}/fd/{self.namespace.fileno()}"
        ip(f"link add {port} up type veth peer name eth0 netns {path}")
        if bridge:
            ip(f"link set {port} master {bridge}")
        with self.entered():
            ip("link set eth0 up", f"address add {address}/24 dev eth0")
            if gateway:
                ip(f"route add default via {gateway}")
        self.stack = stack

    @contextmanager
    def entered(self):
        with open("/proc/thread-self/ns/net") as before:
            os.setns(self.namespace, os.CLONE_NEWNET)
            try:
                yield
            finally:
                os.setns(before, os.CLONE_NEWNET)

    def open(self, kind=socket.SOCK_STREAM, port=0):
        with self.entered():
            made = self.stack.enter_context(socket.socket(type=kind))
        made.settimeout(20)
        made.bind(("", port))
        return made

    def listen(self, port):
        made = self.open(port=port)
        made.listen()
        return made

    def is_blocked(self, target):
        client = self.open()
        client.settimeout(0.3)
        return client.connect_ex(target) != 0

    def lease(self, mac):
        """Send DISCOVER and REQUEST, and return the acknowledged address."""
        with self.open(socket.SOCK_DGRAM, 68) as client:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            hardware = bytes.fromhex(mac.replace(":", ""))
            head = struct.pack("!4BIHH16x208sI", 1, 1, 6, 0, 7, 0, 0x8000, hardware, 0x63825363)
            client.sendto(head + bytes([53, 1, 1, 255]), ("255.255.255.255", 67))
            offered = client.recv(1500)[16:20]
            request = bytes([53, 1, 3, 50, 4, *offered, 54, 4, 10, 10, 0, 1, 255])
            client.sendto(head + request, ("255.255.255.255", 67))
            reply = client.recv(1500)
        assert bytes([53, 1, 5]) in reply[240:]
        return socket.inet_ntoa(reply[16:20])


def ip(*lines):
    run(["ip", "-batch", "-"], input="\n".join(lines))


def converge(**networks):
    return apply.apply_networks(lambda: networks, "node1")


def find_source(client, target, server):
    """Connect to the target, and return the address and port that the server sees."""
    client.connect(target)
    connection, source = server.accept()
    connection.close()
    return source


@pytest.fixture
def stack(tmp_path):
    with own_folders(tmp_path), own_network(), ExitStack() as made:
        stand_in("systemctl", SYSTEMCTL)
        ip("link set lo up")
        try:
            yield made
        finally:
            for path in plan.DHCP_DIR.glob("*.pid"):
                run(["systemctl", "stop", apply.DHCP_UNIT.format(path.stem)])


@pytest.fixture
def outside(stack):
    made = Peer(stack, "uplink", OUTSIDE, gateway=NODE)
    ip(f"address add {NODE}/24 dev uplink")
    return made


@pytest.fixture
def guest(stack, outside):
    assert converge(lab=LAB) == []
    return Peer(stack, "tap1", GUEST, bridge="lab", gateway="10.10.0.1")


def test_a_guest_gets_its_reserved_address(guest):
    assert guest.lease(MAC) == GUEST
    assert converge(lab=GuestNetwork(nat="10.10.0.1/24", reservations={MAC: "10.10.0.11"})) == []
    assert guest.lease(MAC) == "10.10.0.11"


def test_a_guest_appears_as_the_node_but_never_with_a_privileged_port(guest, outside):
    address, port = find_source(guest.open(port=700), (OUTSIDE, 2049), outside.listen(2049))
    assert address == NODE and port >= 1024


def test_only_a_forwarded_port_reaches_the_guest(stack, guest, outside):
    server = guest.listen(80)
    assert find_source(outside.open(), (NODE, 8080), server)[0] == OUTSIDE
    assert outside.is_blocked((GUEST, 80))
    neighbour = Peer(stack, "tap2", "10.10.0.20", bridge="lab", gateway="10.10.0.1")
    assert find_source(neighbour.open(), (GUEST, 80), server)[0] == "10.10.0.20"
    assert find_source(neighbour.open(), (NODE, 8080), server)
    assert find_source(stack.enter_context(socket.socket()), (NODE, 8080), server)
    assert converge(lab=GuestNetwork(nat="10.10.0.1/24")) == []
    assert outside.is_blocked((NODE, 8080))


def test_two_networks_are_isolated(stack, guest):
    assert converge(lab=LAB, test=GuestNetwork(nat="10.11.0.1/24")) == []
    other = Peer(stack, "tap2", "10.11.0.10", bridge="test", gateway="10.11.0.1")
    server = guest.listen(80)
    assert find_source(other.open(), (NODE, 8080), server)
    assert other.is_blocked((GUEST, 80))


def test_the_node_ignores_a_guest_with_an_address_of_another_subnet(stack, guest):
    server = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
    server.bind(("", 5000))
    server.settimeout(20)
    with guest.entered():
        ip("address add 192.0.2.9/32 dev eth0", "address add 10.10.0.12/32 dev eth0")
        for address in ("192.0.2.9", "10.10.0.12"):
            client = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            client.bind((address, 0))
            client.sendto(b"", ("10.10.0.1", 5000))
    assert server.recvfrom(1)[1][0] == "10.10.0.12"


def test_a_change_keeps_the_guests_connected_and_a_repetition_changes_nothing(guest):
    moved = GuestNetwork(nat="10.12.0.1/24")
    assert converge(lab=moved) == []
    links, pid = read_links(), (plan.DHCP_DIR / "lab.pid").read_text()
    assert (links["lab"].addresses, links["tap1"].master) == ((moved.nat,), "lab")
    assert converge(lab=moved) == []
    assert (read_links(), (plan.DHCP_DIR / "lab.pid").read_text()) == (links, pid)


def test_a_removed_network_disappears_after_its_last_guest(guest):
    assert "stays while guests are connected" in converge()[0]
    ip("link delete tap1")
    assert converge() == []
    assert read_links().keys() == {"lo", "uplink"}
    assert "lab" not in run(["nft", "list", "ruleset"]).stdout
    assert not apply.BOOT_LINK.is_symlink() and not list(plan.DHCP_DIR.iterdir())


def test_impossible_networks_are_reported_and_harm_nothing(outside):
    before = read_links()
    problems = converge(
        uplink=GuestNetwork(nat="10.11.0.1/24"),
        clash=GuestNetwork(nat="192.0.2.129/25"),
        dmz=GuestNetwork(vlan=20, bridge="vmbr0"),
        lab=LAB,
    )
    assert problems == [
        "network uplink: the node has another interface named uplink",
        f"network clash: its subnet overlaps the address {NODE}/24 of uplink",
        "network dmz: the node has no bridge vmbr0",
    ]
    after = read_links()
    assert after.pop("lab") and after == before


def test_a_node_without_networks_is_left_alone(stack):
    forwarding = Path("/proc/sys/net/ipv4/ip_forward")
    forwarding.write_text("0")
    assert converge(lab=LAB.model_copy(update={"nodes": ("node2",)})) == []
    assert forwarding.read_text() == "0\n" and not apply.BOOT_LINK.is_symlink()
    assert run(["nft", "list", "tables"]).stdout == ""


@pytest.mark.parametrize("port", [22, 8006, 9090])
def test_a_guest_does_not_reach_the_management_of_a_member(stack, guest, outside, port):
    server = outside.listen(port)
    assert find_source(guest.open(), (OUTSIDE, port), server)
    rules = firewall.render_rules([], further=[OUTSIDE]).replace("slipway-enrolment", "nobody")
    run(["nft", "--file", "-"], input=rules)
    assert guest.is_blocked((OUTSIDE, port))
    assert find_source(stack.enter_context(socket.socket()), (OUTSIDE, port), server)
    assert find_source(guest.open(), (OUTSIDE, 443), outside.listen(443))


@pytest.mark.parametrize("port", [3300, 6802])
def test_the_ports_of_ceph_cannot_be_forwarded_anew(stack, port):
    stored = GuestNetwork(nat="10.10.0.1/24", forwards=[{"port": port, "to": f"{GUEST}:80"}])
    SECTION.check({"lab": stored}, {"lab": stored})
    with pytest.raises(SlipwayError, match="for Ceph"):
        SECTION.check({"lab": LAB}, {"lab": stored})


def test_the_nftables_service_spares_the_tables_of_slipway(guest, tmp_path):
    text = "flush ruleset\nflush ruleset inet\ntable inet site {\n}\n"
    (tmp_path / "site.conf").write_text(text)
    run(["nft", "add table ip old; add table ip nat; add chain ip nat LIBVIRT_PRT"])
    script = ["sh", TEMPLATES / "package/usr/lib/slipway/load-site-tables"]
    for words, tables in (([tmp_path / "site.conf"], ["site"]), ([], [])):
        run([*script, *words])
        left = run(["nft", "list", "tables"]).stdout.split()[2::3]
        assert left == ["slipway_networks", "nat", *tables]
